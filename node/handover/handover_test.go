package handover

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type inner struct {
	Small int8 `state:"1"`
}

type sample struct {
	Int    int             `state:"1"`
	Uint   uint64          `state:"2"`
	Float  float64         `state:"3"`
	Text   string          `state:"4"`
	Bytes  []byte          `state:"5"`
	Time   time.Time       `state:"6"`
	List   []inner         `state:"7"`
	Array  [2]uint8        `state:"8"`
	Map    map[string]bool `state:"9"`
	Inner  *inner          `state:"300"`
	Secret string
}

// The bytes are those of format 1, which every later release has to read.
func TestFormat(t *testing.T) {
	for want, v := range map[string]sample{
		"":                                   {},
		"010103":                             {Int: -2},
		"0202ac02":                           {Uint: 300},
		"030980808080808080f83f":             {Float: 1},
		"0401ff":                             {Text: "\xff"},
		"06020203":                           {Time: time.Unix(1, 3)},
		"07050003010102":                     {List: []inner{{}, {1}}},
		"080401000107":                       {Array: [2]uint8{0, 7}},
		"09080161010101620100":               {Map: map[string]bool{"b": false, "a": true}},
		"ac0200":                             {Inner: &inner{}},
		"058001" + strings.Repeat("00", 128): {Bytes: make([]byte, 128)},
	} {
		secret := v
		secret.Secret = "stays here"
		data := Marshal(&secret)
		if got := hex.EncodeToString(data); got != want {
			t.Errorf("%+v is %s, want %s", v, got, want)
		}
		var got sample
		if err := Unmarshal(append(data, 99, 1, 0), &got); err != nil || !reflect.DeepEqual(got, v) {
			t.Errorf("%s and an unknown tag: got %+v, %v", want, got, err)
		}
	}
	for _, bad := range []string{"01", "0105", "0100", "80", "ac02040102ac02", "060102", "09020161"} {
		if data, _ := hex.DecodeString(bad); Unmarshal(data, new(sample)) == nil {
			t.Errorf("%s was accepted", bad)
		}
	}
}

func newPair(t testing.TB) (a, b *Conn) {
	x, y, err := Pair()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { x.Close(); y.Close() })
	return NewConn(x), NewConn(y)
}

func TestSockets(t *testing.T) {
	a, b := newPair(t)
	x, y := newPair(t)
	const count = 2*maxFilesPerWrite + 1
	if err := errors.Join(a.Send("one", inner{1}, slices.Repeat([]syscall.Conn{x.socket}, count)...), a.Send("two", nil)); err != nil {
		t.Fatal(err)
	}
	x.Close()
	files, err := b.Receive("one", new(inner))
	if err != nil || len(files) != count {
		t.Fatalf("got %d files, %v", len(files), err)
	}
	files[count-1].WriteString("hello")
	CloseFiles(files)
	if got, err := io.ReadAll(y.socket); string(got) != "hello" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := b.Receive("two", nil); err != nil {
		t.Error(err)
	}
}

func TestReceiveErrors(t *testing.T) {
	for want, send := range map[string]func(*Conn){
		"no room":         func(c *Conn) { c.Refuse(errors.New("no room")) },
		"in place of":     func(c *Conn) { c.Send("other", nil) },
		`uses "mqtt"`:     func(c *Conn) { c.Forward(Message{Kind: "state", Requires: []string{"mqtt"}}) },
		"does not speak":  func(c *Conn) { io.WriteString(c.socket, "HTTP/1.1 404") },
		"formats 1 and 2": func(c *Conn) { io.WriteString(c.socket, magic+"\x00\x03\x01\x01\x04") },
		"EOF":             func(c *Conn) { c.Close() },
	} {
		a, b := newPair(t)
		send(a)
		if _, err := b.Receive("state", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzReceive(f *testing.F) {
	body := Marshal(sample{1, 2, 3, "a", []byte("b"), time.Unix(4, 5), []inner{{6}}, [2]uint8{7}, map[string]bool{"c": true}, &inner{8}, ""})
	h := Marshal(header{Format: Format, Kind: "state", Size: int64(len(body))})
	f.Add(slices.Concat([]byte(magic), []byte{0, byte(len(h))}, h, body))
	f.Fuzz(func(t *testing.T, data []byte) {
		a, b := newPair(t)
		a.socket.Write(data[:min(len(data), 4<<10)])
		a.Close()
		var first, second sample
		if _, err := b.Receive("state", &first); err != nil {
			return
		}
		if err := Unmarshal(Marshal(first), &second); err != nil || !bytes.Equal(Marshal(first), Marshal(second)) {
			t.Errorf("%+v came back as %+v, %v", first, second, err)
		}
	})
}
