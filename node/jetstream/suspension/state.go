package suspension

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"shoal/node/handover"
	"shoal/node/jetstream/consumer"
	"shoal/node/jetstream/fastbatch"
	"shoal/node/jetstream/intake"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
	"shoal/streams/cluster"
)

// State describes the suspended streams of a server. The store has the rest.
type State struct {
	Format   int               `state:"1"` // of the store, see streams.Format
	StoreDir string            `state:"2"`
	Accounts []Account         `state:"3"`
	Standing *cluster.Standing `state:"4"` // nil without a cluster port
	Requests Counts            `state:"5"`
	Since    time.Time         `state:"6"`
	Domain   string            `state:"7"`
}

// Counts are the numbers of API requests.
type Counts struct {
	Total  uint64 `state:"1"`
	Errors uint64 `state:"2"`
}

// Account describes an account and the streams that the server serves for it.
type Account struct {
	Name     string          `state:"1"`
	API      intake.Interest `state:"2"`
	Streams  []Stream        `state:"3"`
	Requests Counts          `state:"4"`
}

// Stream describes the clients' unfinished work with a stream.
type Stream struct {
	Account   string              `state:"1"`
	Interest  intake.Interest     `state:"2"` // has the stream's name
	Consumers []consumer.State    `state:"3"`
	Atomic    []streams.OpenBatch `state:"4"`
	Fast      []fastbatch.State   `state:"5"`
}

// Name returns the stream's name in the catalog.
func (s *Stream) Name() catalog.Name {
	return catalog.Name{Account: s.Account, Stream: s.Interest.Name}
}

func validate(list []Stream) error {
	for _, s := range list {
		if !api.IsName(s.Interest.Name) {
			return fmt.Errorf("%q is not the name of a stream", s.Interest.Name)
		}
		for i := range s.Consumers {
			if err := s.Consumers[i].Validate(); err != nil {
				return fmt.Errorf("stream %s: %w", s.Interest.Name, err)
			}
		}
	}
	return nil
}

// Draft appends the state, and its size in 8 bytes, to the image of the memory streams. The image is first because it
// can be large.
func (s *State) Draft(image []byte) []byte {
	state := handover.Marshal(s)
	return binary.LittleEndian.AppendUint64(append(image, state...), uint64(len(state)))
}

func parseDraft(draft []byte, s *State) (image []byte, err error) {
	end := len(draft) - 8
	if end < 0 || binary.LittleEndian.Uint64(draft[end:]) > uint64(end) {
		return nil, errors.New("it is truncated")
	}
	start := end - int(binary.LittleEndian.Uint64(draft[end:]))
	if err := handover.Unmarshal(bytes.Clone(draft[start:end]), s); err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, a := range s.Accounts {
		if seen[a.Name] || a.API.Name != intake.API {
			return nil, fmt.Errorf("account %q is malformed", a.Name)
		}
		if err := validate(a.Streams); err != nil {
			return nil, err
		}
		seen[a.Name] = true
	}
	return draft[:start], nil
}

// held is the encoded result of [Suspension.Held].
type held struct {
	Failure  string            `state:"1"` // why the old process serves the streams again
	Messages map[string][]byte `state:"2"` // by account
}

// Succession is a call from the leader of a group to the next one.
type Succession struct {
	Streams []Stream `state:"1"`
	Term    uint64   `state:"2"` // of the new leadership; 0 if it has not begun as planned
	Aborted bool     `state:"3"` // there was no election, so no node has stored what the successor holds
}

// Encode returns the body of the call.
func (s *Succession) Encode() []byte { return handover.Marshal(s) }

// ParseSuccession undoes Encode.
func ParseSuccession(body []byte) (*Succession, error) {
	s := new(Succession)
	if err := handover.Unmarshal(body, s); err != nil {
		return nil, err
	}
	return s, validate(s.Streams)
}
