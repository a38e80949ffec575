package secrets

import (
	"reflect"
	"strings"
	"testing"

	"shoal/node/config"
)

var testInvitation = Invitation{
	Addrs: []string{"10.1.2.3:6222", "[fd00::1]:6333", "node.example:1"}, User: "cluster", Password: `p"<ä`,
	Keys: [][]byte{make([]byte, 16), make([]byte, 32)}, Cluster: "east", NoGossip: true,
}

func TestParseInvitation(t *testing.T) {
	token := testInvitation.Token()
	got, err := ParseInvitation(token)
	if err != nil || !reflect.DeepEqual(*got, testInvitation) {
		t.Fatalf("%+v, %v", got, err)
	}
	const damaged, invalid, foreign = "missing or mistyped", "is invalid", "not an invitation"
	for _, tt := range []struct{ token, want string }{
		{"", foreign},
		{"shoal", foreign},
		{"s3cret", foreign},
		{TokenPrefix, damaged},
		{token + "A", damaged},
		{strings.ToLower(token), damaged},
		{strings.Replace(token, "shoal1-", "shoal12-", 1), "newer version"},
		{TokenPrefix + strings.Repeat("A", maxTokenSize+1), damaged},
		{encodeToken([]byte("s3cret")), invalid},
		{encodeToken([]byte(`{}`)), invalid},
		{encodeToken([]byte(`{"addrs":["a:1"],"user":"u"}`)), invalid},
		{encodeToken([]byte(`{"addrs":["http://a:1"],"user":"u","password":"s3cret"}`)), invalid},
		{encodeToken([]byte(`{"addrs":["a:1"],"user":"u","password":"s3cret","keys":["AAAA"]}`)), invalid},
	} {
		if i, err := ParseInvitation(tt.token); err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%.40s: %+v, %v", tt.token, i, err)
		}
	}
	for n := range len(token) - len(TokenPrefix) {
		if _, err := ParseInvitation(token[:len(TokenPrefix)+n]); err == nil || !strings.Contains(err.Error(), damaged) {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
}

func TestFindToken(t *testing.T) {
	for _, text := range []string{"shoal1-ab_c", "shoal1-ab_c\n", "SHOAL_INVITE=shoal1-ab_c shoal\n", "$ shoal --invite=shoal1-ab_c -D"} {
		if got := FindToken(text); got != "shoal1-ab_c" {
			t.Errorf("%q has the token %q", text, got)
		}
	}
	for _, text := range []string{"shoal", "shoal-1/token", "/etc/shoal/invitation", "shoalx-y"} {
		if got := FindToken(text); got != text || config.IsInvitation(text) {
			t.Errorf("%q is taken for a token, %q", text, got)
		}
	}
}

// FuzzParseInvitation parses arbitrary tokens, and arbitrary content with a valid checksum.
func FuzzParseInvitation(f *testing.F) {
	f.Add(testInvitation.Token())
	f.Add(`{"addrs":["a:1"],"user":"u","password":"p"}`)
	f.Fuzz(func(t *testing.T, text string) {
		for _, token := range []string{FindToken(text), encodeToken([]byte(text))} {
			i, err := ParseInvitation(token)
			if err != nil {
				if len(token) > 20 && strings.Contains(err.Error(), token[len(TokenPrefix):]) {
					t.Errorf("the error shows the token: %v", err)
				}
				continue
			}
			if again, err := ParseInvitation(i.Token()); err != nil || !reflect.DeepEqual(i, again) {
				t.Errorf("%+v becomes %+v, %v", i, again, err)
			}
		}
	})
}
