package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"shoal/node/httpapi"
)

// disconnectRequest orders a peer to close a connection. Its body is the connection's ID.
const disconnectRequest = "disconnect"

// act logs an action, performs it and logs a failure. The first line comes first, because an upgrade ends the process.
func (s *Server) act(r *request, what string, do func() (string, error)) (any, error) {
	s.audit(r, "%s", what)
	result, err := do()
	switch {
	case err != nil && r.in.Context().Err() != nil:
		return nil, errors.New("this server stopped waiting for the result")
	case err != nil:
		s.opts.Log.Warn("On the dashboard: cannot "+what, "by", r.user, "err", err)
		return nil, httpapi.Errorf(http.StatusConflict, "%v", err)
	}
	return result, nil
}

// actOnServer is act for the server of the request. It passes that server's name to do.
func (s *Server) actOnServer(r *request, verb string, do func(name string) (string, error)) (any, error) {
	name, ok := s.opts.Monitor.ServerName(r.Server)
	if !ok {
		return nil, httpapi.Errorf(http.StatusNotFound, "that server is not in the cluster")
	}
	return s.act(r, verb+" "+name, func() (string, error) { return do(name) })
}

func (s *Server) inspect(ctx context.Context, r *request) (any, error) {
	return s.opts.Monitor.InspectConnection(ctx, r.Server, r.CID)
}

func (s *Server) disconnect(ctx context.Context, r *request) (any, error) {
	return s.actOnServer(r, fmt.Sprintf("close connection %d on", r.CID), func(string) (string, error) {
		return "The connection is closed.", s.opts.Node.Ask(ctx, r.Server, disconnectRequest, r.CID, nil)
	})
}

func (s *Server) handleDisconnect(_ context.Context, from string, body json.RawMessage) (any, error) {
	var cid uint64
	if err := json.Unmarshal(body, &cid); err != nil {
		return nil, err
	}
	s.opts.Log.Info("Asked to close a connection", "by", from, "cid", cid)
	return nil, s.opts.Node.Disconnect(cid)
}

func (s *Server) drain(ctx context.Context, r *request) (any, error) {
	return s.actOnServer(r, "drain", func(name string) (string, error) {
		if err := s.opts.Node.DrainMember(ctx, r.Server, false); err != nil {
			return "", errors.New(strings.Replace(err.Error(), "--force", "shoal drain --force", 1))
		}
		return name + " sends its clients to other servers.", nil
	})
}

func (s *Server) undrain(ctx context.Context, r *request) (any, error) {
	return s.actOnServer(r, "take back", func(name string) (string, error) {
		return name + " accepts clients again.", s.opts.Node.UndrainMember(ctx, r.Server)
	})
}

func (s *Server) attempts(context.Context, *request) (any, error) {
	attempts, _, _ := s.opts.LastUpgrade()
	return attempts, nil
}

// upgrade upgrades a server. An upgrade of this server may cut off the response. The page then repeats the request,
// and the new process reports the result instead of upgrading again.
func (s *Server) upgrade(ctx context.Context, r *request) (any, error) {
	if r.Server == s.opts.Node.ID() {
		if attempts, result, err := s.opts.LastUpgrade(); attempts > r.Attempts {
			if err != nil {
				return nil, httpapi.Errorf(http.StatusConflict, "%v", err)
			}
			return result, nil
		}
	}
	return s.actOnServer(r, "upgrade", func(string) (string, error) { return s.opts.Upgrade(ctx, r.Server) })
}

func (s *Server) plan(ctx context.Context, _ *request) (any, error) { return s.opts.Balance(ctx, true) }

func (s *Server) balance(ctx context.Context, r *request) (any, error) {
	return s.act(r, "balance the clients", func() (string, error) { return s.opts.Balance(ctx, false) })
}
