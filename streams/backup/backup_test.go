package backup

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
)

// reference returns the uncompressed content of a snapshot that nats-server 2.15.2 made.
func reference(t testing.TB) string {
	file, err := os.ReadFile("testdata/nats-server.arc.s2")
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(s2.NewReader(bytes.NewReader(file)))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func compress(content string) io.Reader {
	var b bytes.Buffer
	w := s2.NewWriter(&b, s2.WriterConcurrency(1), s2.WriterBlockSize(4<<10))
	w.Write([]byte(content))
	w.Close()
	return &b
}

// rewrite returns the entries of an archive as JSON, and as a new archive.
func rewrite(archive io.Reader) (string, io.Reader, error) {
	var text, out bytes.Buffer
	for r, w := NewReader(archive), NewWriter(&out); ; {
		e, err := r.Next()
		if err == io.EOF {
			return text.String(), &out, w.Close()
		}
		if err == nil {
			err = w.Write(e)
		}
		if err != nil {
			return "", nil, err
		}
		json.NewEncoder(&text).Encode(e)
	}
}

func TestReference(t *testing.T) {
	text, _, err := rewrite(compress(reference(t)))
	for _, want := range []string{
		`"messages":4`,
		`"Delivered":{"Consumer":6,"Stream":4}`,
		`{"Seq":1,"ConsumerSeq":0,"Time":0,"Deliveries":2,"Exhausted":true},{"Seq":3,"ConsumerSeq":3,"Time":1798161259032058305,"Deliveries":2,`,
		`"Subject":"o.b","Seq":4,"Time":1798161259122930799`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing in %s (%v)", want, text, err)
		}
	}
}

func TestInvalid(t *testing.T) {
	whole := reference(t)
	open := whole[:len(whole)-5]
	for _, c := range []struct{ content, want string }{
		{"", "incomplete"},
		{open, "incomplete"},
		{whole[:100], "incomplete"},
		{whole + "x", "after its end"},
		{"meta.inf\x00\x00", "older nats-server"},
		{magic + "\x00\x00\x00\x00\x00", "expected state.json"},
		{open + "\x01\x00\x04\x00\x00a", "out of order"},
		{open + "\x01\x00\x00\x00\x00a", "unknown kind"},
		{open + "\x01\x00\x05\x00\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "too large"},
		{strings.Replace(whole, "consumers/c", "consumers/*", 1), "another name"},
	} {
		if _, _, err := rewrite(compress(c.content)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}

// FuzzArchive checks that an accepted archive reads the same after it is written again.
func FuzzArchive(f *testing.F) {
	f.Add(reference(f))
	f.Fuzz(func(t *testing.T, content string) {
		want, archive, err := rewrite(compress(content))
		if err != nil {
			return
		}
		if got, _, err := rewrite(archive); got != want {
			t.Fatalf("got %s (%v), want %s", got, err, want)
		}
	})
}
