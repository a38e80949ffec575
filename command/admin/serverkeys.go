package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"shoal/membership"
)

// keyList is the response to /keys.
type keyList struct {
	Keys   []keyRow          `json:"keys"`
	Silent map[string]string `json:"silent,omitempty"` // errors of servers that did not respond, by server name
}

// keyRow lists the servers that have a key.
type keyRow struct {
	Fingerprint string   `json:"fingerprint"`
	Holders     []string `json:"holders"`
	Primary     []string `json:"primary"` // servers that encrypt with the key
}

func (s *Server) listKeys(ctx context.Context, _ *http.Request) (any, error) {
	c, err := s.gossip()
	if err != nil {
		return nil, err
	}
	list, err := c.Keyring().List(ctx)
	if err != nil {
		return nil, keyError(err)
	}
	names := func(ids []string) []string {
		all := make([]string, len(ids))
		for i, id := range ids {
			all[i] = id
			if m, ok := c.Member(id); ok {
				all[i] = m.Name
			}
		}
		slices.Sort(all)
		return all
	}
	resp := keyList{Silent: make(map[string]string)}
	for _, k := range list.Keys {
		resp.Keys = append(resp.Keys, keyRow{k.Fingerprint, names(k.Holders), names(k.Primary)})
	}
	for id, err := range list.Unreachable {
		resp.Silent[names([]string{id})[0]] = err.Error()
	}
	return resp, nil
}

// changeKeys returns a handler that applies change to the cluster's keyring.
func (s *Server) changeKeys(change func(context.Context, *membership.Keyring, *keyRequest) error) func(context.Context, *http.Request) (any, error) {
	return func(ctx context.Context, r *http.Request) (any, error) {
		c, err := s.gossip()
		if err != nil {
			return nil, err
		}
		if s.Node.GossipKeyOfPassword() {
			return nil, errDerivedKey
		}
		var req keyRequest
		if err := decodeRequest(r, &req); err != nil {
			return nil, err
		}
		if err := change(ctx, c.Keyring(), &req); err != nil {
			return nil, keyError(err)
		}
		return keyResponse{req.Fingerprint}, nil
	}
}

// errDerivedKey rejects changes to a key derived from the password. The next start would derive the old key
// again.
var errDerivedKey = errors.New("the gossip key is derived from the cluster password: change the password, or give all servers a --gossip_key")

// keyError replaces the error for unencrypted gossip with advice.
func keyError(err error) error {
	if errors.Is(err, membership.ErrPlaintext) {
		return errors.New("gossip is not encrypted, restart all servers with a password in --cluster, or with --gossip_key")
	}
	return err
}
