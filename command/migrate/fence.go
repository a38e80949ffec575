package migrate

import (
	"encoding/json"
	"errors"
	"maps"
	"time"

	"shoal/streams/api"
)

const (
	// movedPrefix begins the only subject of a fenced stream. A stream cannot have none.
	movedPrefix = "_MOVED."

	settleInterval = 100 * time.Millisecond
	maxSettleTime  = 2 * time.Second
	pauseYears     = 100
)

// fence stops a stream on the origin from taking and delivering messages. It deletes nothing.
type fence struct {
	origin server
	config map[string]json.RawMessage // the configuration before, if it was changed
	paused map[string]*time.Time      // the earlier pause_until of each consumer that was paused
}

// raise pauses the consumers, takes away the subjects, and waits for the work in flight. Publishers come last,
// which keeps their outage short.
func (f *fence) raise(note func(format string, args ...any)) error {
	if err := f.pauseConsumers(note); err != nil {
		return err
	}
	info, err := f.origin.info(false)
	if err != nil || info.Config["subjects"] == nil || string(info.Config["sealed"]) == "true" {
		return err
	}
	f.config = info.Config
	fenced := maps.Clone(f.config)
	fenced["subjects"], _ = json.Marshal([]string{movedPrefix + f.origin.stream}) // strings cannot fail
	note("the origin stops taking the subjects %s", f.config["subjects"])
	if err := f.origin.call("STREAM.UPDATE", fenced, nil); err != nil {
		return err
	}
	return f.settle(func() (bool, error) {
		before := info.State.LastSeq
		info, err = f.origin.info(false)
		return info.State.LastSeq == before, err
	})
}

func (f *fence) pauseConsumers(note func(format string, args ...any)) error {
	list, err := f.origin.consumers()
	if len(list) == 0 {
		return err
	}
	var account struct{ API struct{ Level int } }
	if err := f.origin.request("$JS.API.INFO", nil, &account); err != nil {
		return err
	}
	if account.API.Level < 1 { // a server before 2.11 would not answer
		note("the origin cannot pause consumers; what they process there from now on is delivered again")
		return nil
	}
	f.paused = make(map[string]*time.Time)
	until := time.Now().AddDate(pauseYears, 0, 0)
	for _, c := range list {
		f.paused[c.Name] = c.Config.PauseUntil
		if err := f.origin.pause(c.Name, &until); err != nil {
			return err
		}
	}
	return f.settle(func() (bool, error) {
		list, err := f.origin.consumers()
		unacknowledged := 0
		for _, c := range list {
			unacknowledged += c.NumAckPending
		}
		return unacknowledged == 0, err
	})
}

// settle polls until isQuiet reports true, or for maxSettleTime.
func (f *fence) settle(isQuiet func() (bool, error)) error {
	for start := time.Now(); time.Since(start) < maxSettleTime; {
		if err := f.origin.sleep(settleInterval); err != nil {
			return err
		}
		if quiet, err := isQuiet(); quiet || err != nil {
			return err
		}
	}
	return nil
}

// lower undoes as much as raise has done.
func (f *fence) lower() (err error) {
	origin := f.origin.uncancelled()
	if f.config != nil {
		err = origin.call("STREAM.UPDATE", f.config, nil)
	}
	for name, until := range f.paused {
		if failure := origin.pause(name, until); failure != nil {
			return errors.Join(err, failure)
		}
	}
	return err
}

func (s server) pause(consumer string, until *time.Time) error {
	err := s.requestJSON("$JS.API.CONSUMER.PAUSE."+s.stream+"."+consumer, map[string]*time.Time{"pause_until": until}, nil)
	if hasCode(err, api.CodeConsumerNotFound) {
		return nil
	}
	return err
}
