package system

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"runtime/pprof"
	"time"
)

// maxProfileDuration limits the duration of a CPU profile.
const maxProfileDuration = 15 * time.Second

// profile is the response to PROFILEZ: a profile for go tool pprof, or an error.
type profile struct {
	Profile []byte `json:"profile"`
	Error   string `json:"error"`
}

// profilez makes a profile of the process.
func profilez(ctx context.Context, _ *Service, r *request) (any, error) {
	var o struct {
		Name     string        `json:"name"`
		Debug    int           `json:"debug"`
		Duration time.Duration `json:"duration,omitempty"`
	}
	if err := r.decode(&o); err != nil {
		return nil, &apiError{http.StatusBadRequest, err.Error()}
	}
	fail := func(format string, args ...any) (any, error) {
		return profile{Error: fmt.Sprintf(format, args...)}, nil
	}
	var b bytes.Buffer
	switch p := pprof.Lookup(o.Name); {
	case o.Name == "":
		return fail("name: a profile name is required, such as cpu or heap")
	case o.Name == "cpu" && (o.Duration <= 0 || o.Duration > maxProfileDuration):
		return fail("duration: %v must be greater than 0s and at most %v", o.Duration, maxProfileDuration)
	case o.Name == "cpu":
		if err := pprof.StartCPUProfile(&b); err != nil {
			return fail("cpu: %v", err)
		}
		select {
		case <-time.After(o.Duration):
		case <-ctx.Done():
		}
		pprof.StopCPUProfile()
	case p == nil:
		return fail("name: there is no profile %.40q", o.Name)
	default:
		if err := p.WriteTo(&b, o.Debug); err != nil {
			return fail("%s: %v", o.Name, err)
		}
	}
	return profile{Profile: b.Bytes()}, nil
}
