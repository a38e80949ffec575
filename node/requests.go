package node

import (
	"context"
	"encoding/json"
	"errors"
	"time"
)

// Ask sends a request to the shoal node with the given ID, which may be this node, and waits for the response.
// It encodes request as JSON and decodes the result into response, unless that is nil. If the node responds with
// an error, Ask returns an [*AskError].
func (n *Node) Ask(ctx context.Context, id, name string, request, response any) error {
	return n.mesh.Request(ctx, id, name, request, response)
}

// Answer sets or replaces the handler of the requests with the given name; see [Node.Ask]. The handler receives
// the name of the sender, and its result is encoded as JSON. It must be safe for concurrent use. Every peer may
// send these requests, so the handler should only report information.
func (n *Node) Answer(name string, handler func(ctx context.Context, from string, request json.RawMessage) (any, error)) {
	n.mesh.HandleRequest(name, false, handler)
}

// claimResponse says whether a server is draining or about to.
type claimResponse struct {
	Claimed bool `json:"claimed"`
}

// drainRequest is the body of the drain command.
type drainRequest struct {
	Force bool `json:"force,omitempty"`
}

// DrainMember calls [Node.Drain] on the server with that ID. It needs a route to the server.
func (n *Node) DrainMember(ctx context.Context, id string, force bool) error {
	return n.mesh.Request(ctx, id, "drain", drainRequest{force}, nil)
}

// UndrainMember calls [Node.Undrain] on the server with that ID.
func (n *Node) UndrainMember(ctx context.Context, id string) error {
	return n.mesh.Request(ctx, id, "undrain", nil, nil)
}

// leaveRequest is the body of the leave command.
type leaveRequest struct {
	Now bool `json:"now,omitempty"`
}

// LeaveMember orders the server with that ID to leave the cluster and exit: at once if now is set, and
// otherwise in lame duck mode. It returns the server's number of clients.
func (n *Node) LeaveMember(ctx context.Context, id string, now bool) (connections uint64, err error) {
	var s MemberStatus
	err = n.mesh.Request(ctx, id, "leave", leaveRequest{now}, &s)
	return s.Connections, err
}

// handleLeave executes the leave command.
func (n *Node) handleLeave(from string, order leaveRequest) (any, error) {
	n.log.Info("Asked to leave", "by", from, "now", order.Now)
	if n.options().Leave == nil || !n.options().Leave(order.Now) {
		return nil, errors.New("the server cannot leave, or is already leaving")
	}
	return MemberStatus{Connections: n.Stats().Connections}, nil
}

// MemberStatus is a server's response to [Node.StatusOf].
type MemberStatus struct {
	Connections uint64 `json:"connections"`
	Draining    bool   `json:"draining"`
	// Settings holds the settings that should be equal on all servers, by section and name.
	Settings map[string]map[string]string `json:"settings"`
	// Streams is nil unless the server stores streams in a cluster.
	Streams *MemberStreams `json:"streams,omitempty"`
	// Relayed counts the connections that older processes relay; see [Node.Relayed].
	Relayed      int       `json:"relayed,omitempty"`
	RelayedSince time.Time `json:"relayed_since,omitzero"`
}

// MemberStreams counts the streams that a server leads and stores.
type MemberStreams struct {
	Leads  int    `json:"leads"`
	Stores int    `json:"stores"`
	Bytes  uint64 `json:"bytes"`
	// Problems concern the whole cluster, as this server sees it.
	Problems []string `json:"problems,omitempty"`
}

func (n *Node) memberStreams() *MemberStreams {
	js := n.JetStream()
	if js == nil || js.Err() != nil || js.Cluster() == nil {
		return nil
	}
	r, used := js.Cluster().Report(), js.Summary()
	return &MemberStreams{r.Self().Leads, r.Self().Stores, used.Memory + used.Storage, r.Condition().Problems}
}

// StatusOf requests the status of the server with that ID.
func (n *Node) StatusOf(ctx context.Context, id string) (s MemberStatus, err error) {
	err = n.mesh.Request(ctx, id, "status", nil, &s)
	return s, err
}

// handleRequests registers the commands that other servers may send.
func (n *Node) handleRequests() {
	n.mesh.HandleRequest("status", false, func(context.Context, string, json.RawMessage) (any, error) {
		s := MemberStatus{Connections: n.Stats().Connections, Draining: n.Draining(), Settings: n.settings(), Streams: n.memberStreams()}
		s.Relayed, s.RelayedSince = n.Relayed()
		return s, nil
	})
	n.mesh.HandleRequest("claims", false, func(context.Context, string, json.RawMessage) (any, error) {
		return claimResponse{n.Claimed()}, nil
	})
	n.mesh.HandleRequest("drain", true, func(ctx context.Context, from string, body json.RawMessage) (any, error) {
		var order drainRequest
		if err := json.Unmarshal(body, &order); err != nil {
			return nil, err
		}
		n.log.Info("Asked to drain", "by", from, "force", order.Force)
		return nil, n.Drain(ctx, order.Force)
	})
	n.mesh.HandleRequest("leave", true, func(_ context.Context, from string, body json.RawMessage) (any, error) {
		var order leaveRequest
		if err := json.Unmarshal(body, &order); err != nil {
			return nil, err
		}
		return n.handleLeave(from, order)
	})
	n.mesh.HandleRequest("undrain", true, func(_ context.Context, from string, _ json.RawMessage) (any, error) {
		n.log.Info("Asked to undrain", "by", from)
		return nil, n.Undrain()
	})
}
