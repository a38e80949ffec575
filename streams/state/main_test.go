package state

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"

	"shoal/streams/api"
)

// tester is the common part of testing.TB and rapid.T.
type tester interface {
	Helper()
	Fatalf(format string, args ...any)
}

// testArchive holds the index and data of each file.
type testArchive map[uint64][2][]byte

func (a testArchive) ReadIndex(file uint64, p []byte, off int64) error {
	_, err := bytes.NewReader(a[file][0]).ReadAt(p, off)
	return err
}

func (a testArchive) ReadData(file uint64, p []byte, off int64) error {
	_, err := bytes.NewReader(a[file][1]).ReadAt(p, off)
	return err
}

const epoch = 1_700_000_000 * int64(time.Second)

// rig is a state with small chunks and a small cache.
type rig struct {
	*State
	t      tester
	sealed testArchive
	output Output
}

func newRig(t tester) *rig {
	r := &rig{t: t, sealed: testArchive{}}
	r.use(New(r.sealed))
	return r
}

func (r *rig) use(s *State) { r.State, s.chunkRows, s.cache.limit = s, 20, 30 }

func (r *rig) stream() *Stream { return r.streams[1] }

// try applies records after some time has passed, and writes the files of a seal.
func (r *rig) try(after time.Duration, records []byte) error {
	return r.tryAt(max(r.now, epoch)+int64(after), 0, records)
}

func (r *rig) tryAt(now, jumped int64, records []byte) error {
	entry := append(NewEntry(nil), records...)
	Stamp(entry, now, jumped)
	if err := r.Apply(entry, &r.output); err != nil || r.output.Seal == nil {
		return err
	}
	seal := r.output.Seal
	data := make([]byte, seal.DataSize)
	for off := 0; off < len(data); off += 37 { // pieces that end within messages
		if err := seal.ReadData(data[off:min(off+37, len(data))], int64(off), r.sealed.ReadData); err != nil {
			return err
		}
	}
	r.sealed[seal.ID] = [2][]byte{seal.Index, data}
	for id := range r.sealed {
		if r.files[id] == nil {
			delete(r.sealed, id)
		}
	}
	return nil
}

// apply returns the result of the last record.
func (r *rig) apply(after time.Duration, records []byte) Result {
	r.t.Helper()
	check(r.t, r.try(after, records))
	return r.output.Results[len(r.output.Results)-1]
}

// restart seals and continues from the checkpoint.
func (r *rig) restart(compact ...uint64) {
	r.t.Helper()
	r.apply(0, AppendSeal(nil, compact))
	s, err := Restore(r.output.Seal.Checkpoint, r.sealed)
	check(r.t, err)
	equal(r.t, string(s.checkpoint()), string(r.output.Seal.Checkpoint))
	r.use(s)
}

func (r *rig) read(filters []string, from uint64) []Msg {
	var b Batch
	check(r.t, r.stream().Read(&b, filters, from, 0, 0))
	check(r.t, Load(&b, r.sealed.ReadData))
	return b.Msgs
}

// parsePub parses "subject payload|Name: value|...". The header names lack "Nats-".
func parsePub(text string) *Pub {
	parts := strings.Split(text, "|")
	subject, payload, _ := strings.Cut(parts[0], " ")
	p := &Pub{Subject: []byte(subject), Payload: []byte(payload)}
	for _, h := range parts[1:] {
		name, value, _ := strings.Cut(h, ": ")
		p.Header = api.AppendHeader(p.Header, "Nats-"+name, value)
	}
	return p
}

func toJSON(v any) []byte {
	b, _ := json.Marshal(v)
	return b
}

func check(t tester, err error) {
	if err != nil {
		t.Helper()
		t.Fatalf("%v", err)
	}
}

func equal[T comparable](t tester, got, want T) {
	if got != want {
		t.Helper()
		t.Fatalf("got  %+v\nwant %+v", got, want)
	}
}
