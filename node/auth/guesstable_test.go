package auth

import (
	"errors"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestConcurrentGuessesKeepTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the clock stands still, so only the burst is allowed
		l := NewLimiter()
		var checked atomic.Int64
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Go(func() {
				l.Attempt("192.0.2.1", Credentials{User: "u", Password: strconv.Itoa(i)}).Try(CostGuess, func() error {
					checked.Add(1)
					runtime.Gosched()
					return errors.New("wrong password")
				})
			})
		}
		wg.Wait()
		if got := checked.Load(); got > clearTextBurst {
			t.Errorf("%d guesses were checked, the limit is %d", got, clearTextBurst)
		}
	})
}
