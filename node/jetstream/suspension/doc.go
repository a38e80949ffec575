// Package suspension carries what streams have only in memory to a new process or a new leader.
//
//	s := suspension.New(intakes) // the old process holds all messages from now on
//	draft := state.Draft(image)
//	held := s.Held() // when no client is read any more
//	s.End(suspension.ErrReleased) // or any other error, to go on
//
//	h, err := suspension.NewHeir(draft, memory) // the new process
//	h.Subscribe(broker, log)
//	err = h.Inherit(held)
//
// Start reading at state.go.
package suspension
