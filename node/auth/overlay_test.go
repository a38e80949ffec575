package auth_test

import (
	"testing"

	"shoal/node/auth"
)

func newUsers(t *testing.T, c auth.Config) *auth.Users {
	t.Helper()
	u, err := auth.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func TestOverlay(t *testing.T) {
	extra := newUsers(t, auth.Config{Users: []auth.User{{Name: "sys", Password: "s", Account: "$SYS"}}})
	token := newUsers(t, auth.Config{Token: "t"})
	list := newUsers(t, auth.Config{Users: []auth.User{{Name: "a", Password: "p", Account: "A"}}, NoAuthUser: "a"})
	for _, tt := range []struct {
		name      string
		base      *auth.Users
		creds     auth.Credentials
		user      string
		account   string
		admitted  bool
		anonymous bool
	}{
		{"system", nil, auth.Credentials{User: "sys", Password: "s"}, "sys", "$SYS", true, true},
		{"system with a wrong password", nil, auth.Credentials{User: "sys", Password: "x"}, "", "", false, true},
		{"no credentials", nil, auth.Credentials{}, "", "", true, true},
		{"unknown user", nil, auth.Credentials{User: "x", Password: "y"}, "", "", true, true},
		{"any token", nil, auth.Credentials{Token: "y"}, "", "", true, true},
		{"system beside a token", token, auth.Credentials{User: "sys", Password: "s"}, "sys", "$SYS", true, false},
		{"the token", token, auth.Credentials{Token: "t"}, "", "", true, false},
		{"another token", token, auth.Credentials{Token: "s"}, "", "", false, false},
		{"listed user", list, auth.Credentials{User: "a", Password: "p"}, "a", "A", true, true},
		{"unlisted user", list, auth.Credentials{User: "b", Password: "p"}, "", "", false, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			b := auth.NewOverlay(extra, tt.base)
			id, err := b.Authenticate(tt.creds)
			if admitted := err == nil; admitted != tt.admitted {
				t.Fatalf("got %v, %v", id, err)
			}
			if id != nil && (id.User != tt.user || id.Account != tt.account) {
				t.Errorf("got %q of %q", id.User, id.Account)
			}
			if anonymous := b.Anonymous("STANDARD") != nil; anonymous != tt.anonymous {
				t.Errorf("anonymous clients are admitted: %v", anonymous)
			}
			if again := b.Renew(id); tt.admitted && (again == nil || again.User != tt.user) {
				t.Errorf("renewed as %v", again)
			}
		})
	}
}

// TestOverlayChange adds or removes a system user while clients are connected.
func TestOverlayChange(t *testing.T) {
	extra := newUsers(t, auth.Config{Users: []auth.User{{Name: "sys", Password: "s", Account: "$SYS"}}})
	other := newUsers(t, auth.Config{Users: []auth.User{{Name: "sys", Password: "new", Account: "$SYS"}}})
	list := newUsers(t, auth.Config{Users: []auth.User{{Name: "a", Password: "p"}, {Name: "e", Password: "p", Account: "E"}}})
	open, closed := auth.NewOverlay(extra, nil), auth.NewOverlay(extra, list)
	system, _ := open.Authenticate(auth.Credentials{User: "sys", Password: "s"})
	guest, _ := open.Authenticate(auth.Credentials{User: "x"})
	a, _ := list.Authenticate(auth.Credentials{User: "a", Password: "p"})
	elsewhere, _ := list.Authenticate(auth.Credentials{User: "e", Password: "p"})
	for _, tt := range []struct {
		name string
		now  *auth.Overlay
		id   *auth.Identity
		stay bool
	}{
		{"system", closed, system, true},
		{"system with a new password", auth.NewOverlay(other, nil), system, false},
		{"a guest", closed, guest, false},
		{"a client from before authentication", open, nil, true},
		{"the same when users are required", closed, nil, false},
		{"a user that stays", closed, a, true},
		{"a user when the server becomes open", open, a, true},
		{"the same in another account", open, elsewhere, false},
	} {
		if got := tt.now.Renew(tt.id); (got != nil) != tt.stay {
			t.Errorf("%s: got %v", tt.name, got)
		}
	}
}
