package precheck

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/command/client"
	"shoal/command/console"
)

// askFunc requests a monitoring page of one server, such as varz, and decodes it into v.
type askFunc func(page string, options map[string]any, v any) error

// checkCluster asks all servers through the system account.
func checkCluster(r *report, dialer *client.Dialer, address string) error {
	nc, err := dialer.Connect(address, "migrate")
	if err != nil {
		return err
	}
	defer nc.Close()
	names, expected, err := findServers(nc, dialer.Timeout())
	if err != nil {
		return fmt.Errorf("%s does not answer system requests of this user (%s); log in as a user of the system account, "+
			"or check the monitoring URL, such as http://HOST:8222", nc.ConnectedAddr(), strings.TrimPrefix(err.Error(), "nats: "))
	}
	if len(names) < expected {
		r.addGap(fmt.Sprintf("%d of %d servers did not answer", expected-len(names), expected))
	}
	u := newUsage(r)
	u.clients-- // this connection
	for _, id := range slices.Sorted(maps.Keys(names)) {
		if err := u.addServer(askOverNATS(nc, id, dialer.Timeout())); err != nil {
			r.addGap("A request has failed ("+err.Error()+")", shortName(names[id]))
		}
	}
	u.finish()
	return nil
}

// findServers returns the names of the servers that answer by their IDs, and the number of servers that they know.
func findServers(nc *nats.Conn, timeout time.Duration) (names map[string]string, expected int, err error) {
	const linger = 300 * time.Millisecond // for servers that have just joined
	sub, err := nc.SubscribeSync(nc.NewInbox())
	if err != nil {
		return nil, 0, err
	}
	if err := nc.PublishRequest("$SYS.REQ.SERVER.PING", sub.Subject, nil); err != nil {
		return nil, 0, err
	}
	names = make(map[string]string)
	for deadline := time.Now().Add(timeout); ; {
		wait := time.Until(deadline)
		if len(names) >= max(1, expected) {
			wait = min(wait, linger)
		}
		m, err := sub.NextMsg(wait)
		if err != nil {
			if len(names) > 0 {
				err = nil
			}
			return names, expected, err
		}
		var response struct {
			Server struct{ ID, Name string }
			Statsz struct {
				Active int `json:"active_servers"`
			}
		}
		if json.Unmarshal(m.Data, &response) == nil && response.Server.ID != "" {
			names[response.Server.ID], expected = response.Server.Name, max(expected, response.Statsz.Active)
		}
	}
}

func askOverNATS(nc *nats.Conn, id string, timeout time.Duration) askFunc {
	return func(page string, options map[string]any, v any) error {
		request, err := json.Marshal(options)
		if err != nil {
			return err
		}
		m, err := nc.Request("$SYS.REQ.SERVER."+id+"."+strings.ToUpper(page), request, timeout)
		if err != nil {
			return fmt.Errorf("%s: %w", page, err)
		}
		response := struct {
			Data  any
			Error *struct{ Description string }
		}{Data: v}
		if err := json.Unmarshal(m.Data, &response); err != nil {
			return fmt.Errorf("%s: %w", page, err)
		}
		if response.Error != nil {
			return fmt.Errorf("%s: %s", page, response.Error.Description)
		}
		return nil
	}
}

// checkMonitor asks one server at its monitoring port.
func checkMonitor(r *report, dialer *client.Dialer, address string) error {
	base, err := url.Parse(strings.TrimSuffix(address, "/varz"))
	if err != nil {
		return errors.New("the URL is not valid, write it like http://localhost:8222") // it may contain a password
	}
	secure, err := dialer.TLSConfig()
	if err != nil {
		return err
	}
	web := &http.Client{Timeout: dialer.Timeout(), Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}}
	u := newUsage(r)
	if err := u.addServer(askOverHTTP(web, base)); err != nil {
		return fmt.Errorf("%s: %s; expected the monitoring port of a NATS server", base.Host, printable(err.Error()))
	}
	if u.peers > 0 {
		r.add(unchecked, console.Plural(u.peers, "other server")+" of the cluster; a nats:// URL with a system user covers all")
	}
	u.finish()
	return nil
}

func askOverHTTP(web *http.Client, base *url.URL) askFunc {
	const maxPage = 1 << 30
	parameter := strings.NewReplacer("subscriptions", "subs", "consumer", "consumers")
	return func(page string, options map[string]any, v any) error {
		address, query := base.JoinPath(page), url.Values{}
		for name, value := range options {
			query.Set(parameter.Replace(name), fmt.Sprint(value))
		}
		address.RawQuery = query.Encode()
		response, err := web.Get(address.String())
		if err != nil && strings.Contains(err.Error(), "malformed HTTP") {
			return errors.New("does not speak HTTP")
		}
		if err != nil {
			return console.Cause(errors.Unwrap(err)) // without the URL
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("/%s has status %d", page, response.StatusCode)
		}
		if err := json.NewDecoder(io.LimitReader(response.Body, maxPage)).Decode(v); err != nil {
			return fmt.Errorf("/%s cannot be read: %w", page, err)
		}
		return nil
	}
}
