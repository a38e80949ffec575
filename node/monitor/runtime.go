package monitor

import (
	"bytes"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
)

// Expvarz is the response of /debug/vars. It has the variables of package expvar, except the command-line
// arguments, which may hold secrets.
type Expvarz struct {
	Cmdline  []string         `json:"cmdline"` // the name of the program
	Memstats runtime.MemStats `json:"memstats"`
}

// Expvarz describes the memory of the process.
func (m *Monitor) Expvarz() *Expvarz {
	z := &Expvarz{Cmdline: os.Args[:1]}
	runtime.ReadMemStats(&z.Memstats)
	return z
}

// stacksz serves the stack traces of all goroutines.
func (h *Handler) stacksz(w http.ResponseWriter, r *http.Request) {
	var stacks bytes.Buffer
	// Debug level 1 prints identical stacks only once.
	err := h.schedule(r, func() { _ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) })
	if err != nil {
		return // the client disconnected
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	h.backlog.write(w, hostOf(r), http.StatusOK, stacks.Bytes())
}
