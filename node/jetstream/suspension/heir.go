package suspension

import (
	"errors"
	"fmt"
	"log/slog"
	"os"

	"shoal/node/handover"
	"shoal/node/jetstream/intake"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/disk"
)

// Heir holds the streams in the new process until it has opened the store.
type Heir struct {
	State
	Memory *streams.Memory
	// Intakes hold the messages, by account. Whoever removes one from the map closes it.
	Intakes map[string]*intake.Intake
}

// NewHeir decodes a draft, and keeps no reference to it. memory has the parts that were sent ahead.
func NewHeir(draft []byte, memory *streams.Memory) (*Heir, error) {
	h := &Heir{Memory: memory, Intakes: map[string]*intake.Intake{}}
	image, err := parseDraft(draft, &h.State)
	if err != nil {
		return nil, fmt.Errorf("read the state of the streams: %w", err)
	}
	if h.Format > streams.Format {
		return nil, fmt.Errorf("the store has format %d, and this program reads only format %d; use a newer program", h.Format, streams.Format)
	}
	if err := memory.Finish(image); err != nil {
		return nil, err
	}
	return h, nil
}

// CheckDir returns an error unless dir is the store of the old process, and this process can use it.
func (h *Heir) CheckDir(dir string) error {
	old, _ := os.Stat(h.StoreDir)
	if next, _ := os.Stat(dir); dir != h.StoreDir && !os.SameFile(old, next) {
		return fmt.Errorf("store_dir: the streams are in %s, which cannot change in an upgrade; restart the server", h.StoreDir)
	}
	if err := disk.CheckAccess(dir); err != nil {
		return fmt.Errorf("the new process cannot use the store: %w", err)
	}
	return nil
}

// Subscribe subscribes as the old process had, except in the accounts that are no longer configured.
func (h *Heir) Subscribe(broker *pubsub.Broker, log *slog.Logger) {
	for _, a := range h.Accounts {
		if in, err := intake.Open(broker, a.Name, log); err == nil {
			h.Intakes[a.Name] = in
			in.Hold(nil)
			in.Listen(a.API)
			for _, s := range a.Streams {
				in.Listen(s.Interest)
			}
		}
	}
}

// Inherit takes the result of [Suspension.Held].
func (h *Heir) Inherit(data []byte) error {
	var old held
	if err := handover.Unmarshal(data, &old); err != nil {
		return fmt.Errorf("read the messages for the streams: %w", err)
	}
	if old.Failure != "" {
		return errors.New(old.Failure)
	}
	for account, in := range h.Intakes {
		if err := in.Inherit(old.Messages[account]); err != nil {
			return fmt.Errorf("the streams of account %s: %w", account, err)
		}
	}
	return nil
}

// Close closes the remaining intakes.
func (h *Heir) Close() {
	for _, in := range h.Intakes {
		in.Close()
	}
}
