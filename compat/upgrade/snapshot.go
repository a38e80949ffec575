package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"time"

	"github.com/nats-io/nats.go"
)

// snapshot holds counters from the monitoring pages. Each key includes what identifies the server, client or route
// that it counts for. An upgrade must keep every key, and lower no counter.
type snapshot map[string]uint64

// entry is what /varz, a client in /connz and a route in /routez have to say.
type entry struct {
	ServerID string `json:"server_id"`
	CID, RID uint64
	Name     string
	Start    time.Time
	Port     int
	User     string `json:"authorized_user"`
	Account  string
	TLS      string `json:"tls_version"`
	Remote   string `json:"remote_name"`
	InMsgs   uint64 `json:"in_msgs"`
	OutMsgs  uint64 `json:"out_msgs"`
	Total    uint64 `json:"total_connections"`
	Pending  int    `json:"pending_bytes"`
}

// listing is /connz or /routez.
type listing struct{ Connections, Routes []entry }

func get(url string, page any) error {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(page)
}

func (s *server) snapshot() (snapshot, error) {
	counters := snapshot{}
	add := func(e entry, format string, args ...any) {
		key := fmt.Sprintf(format, args...) + " since " + e.Start.UTC().Format(time.RFC3339Nano)
		counters[key+": in_msgs"], counters[key+": out_msgs"] = e.InMsgs, e.OutMsgs
	}
	var varz entry
	var connz listing
	err := errors.Join(get(s.monitor+"/varz", &varz), get(s.monitor+"/connz?auth=1", &connz))
	add(varz, "server %s", varz.ServerID)
	counters["total_connections"] = varz.Total
	for _, e := range connz.Connections {
		if e.Name != "" {
			add(e, "client %d (%s, port %d, user %s of %s, TLS %q)", e.CID, e.Name, e.Port, e.User, e.Account, e.TLS)
		}
	}
	monitors := map[string]string{serverName: s.monitor}
	for _, peer := range s.peers {
		monitors[peer.Kind.Name] = peer.Monitor
	}
	for name, url := range monitors {
		var routez listing
		err = errors.Join(err, get(url+"/routez", &routez))
		for _, e := range routez.Routes {
			if name == serverName || e.Remote == serverName {
				add(e, "route %d of %s to %s", e.RID, name, e.Remote)
			}
		}
	}
	return counters, err
}

// continues returns an error unless s can follow before.
func (s snapshot) continues(before snapshot) error {
	var found faults
	for key, was := range before {
		if is, ok := s[key]; !ok {
			found.add(key, errors.New("is gone"))
		} else if is < was {
			found.add(key, fmt.Errorf("has fallen from %d to %d", was, is))
		}
	}
	return found.err()
}

// checkBacklog returns an error unless the server holds a megabyte for the client.
func (s *server) checkBacklog(nc *nats.Conn) error {
	var connz listing
	cid, err := nc.GetClientID()
	if err := errors.Join(err, get(fmt.Sprintf("%s/connz?cid=%d", s.monitor, cid), &connz)); err != nil {
		return err
	}
	if len(connz.Connections) != 1 || connz.Connections[0].Pending < 1e6 {
		return fmt.Errorf("the client has no backlog in the server: %+v", connz.Connections)
	}
	return nil
}

// suspicion matches the lines in which a shoal node doubts a peer.
var suspicion = regexp.MustCompile(`.*(Suspect |Refuting a (suspect|dead)|Server \S+ (does not answer|has |was restarted|is back)).*`)

// checkSuspicions returns an error if the server or its shoal peer has suspected the other.
func (s *server) checkSuspicions() error {
	if line := suspicion.FindString(s.read("shoal.log") + s.read("log")); line != "" && !s.short {
		return fmt.Errorf("a server was suspected: %s", line)
	}
	return nil
}
