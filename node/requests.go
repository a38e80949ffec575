package node

import (
	"context"
	"encoding/json"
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
