package streams

import (
	"cmp"

	"shoal/streams/api"
)

// Copy stores messages from another stream or a backup, and waits until they are synced. It returns the number of
// messages before the first refusal, and its reason. Later messages may be stored unless they have an Origin.
func (e *Engine) Copy(s *Stream, messages []Pub) (int, *api.Error) {
	var stored int
	var err *api.Error
	p := e.NewPublisher(func(results []Result) {
		for i := 0; i < len(results) && err == nil; i++ {
			if err = results[i].Err; err == nil {
				stored++
			}
		}
	})
	var m Pub
	var notQueued *api.Error
	reply := []byte{'.'} // asks for a result
	for i := 0; i < len(messages) && notQueued == nil; i++ {
		m = messages[i]
		m.Copy, m.Reply = true, reply
		notQueued = p.Add(s, &m)
	}
	if failure := Wait(s.Barrier).Err; failure != nil {
		return 0, failure
	}
	return stored, cmp.Or(err, notQueued)
}
