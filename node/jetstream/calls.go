package jetstream

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"

	"shoal/streams/api"
)

// call describes one kind of API request.
type call struct {
	name             string // the tokens after $JS.API
	minArgs, maxArgs int    // the number of further tokens; -1 means any
	response         string // the middle of the response's type
	zero             any    // the fields that accompany an error, or nil
	noAudit          bool   // a success is neither counted nor audited
	// handle returns the result or an error. If it returns neither, it calls respond itself.
	handle func(*request) (any, *api.Error)
	// inCluster, if not nil, replaces handle in a cluster.
	inCluster func(*clustered, *request) (any, *api.Error)
}

var calls = []call{
	{name: "INFO", response: "account_info", handle: accountInfo, inCluster: (*clustered).accountInfo},
	{name: "STREAM.NAMES", response: "stream_names", zero: streamPage[string]{}, handle: streamNames, inCluster: (*clustered).streamNames},
	{name: "STREAM.LIST", response: "stream_list", zero: streamPage[string]{Streams: []string{}}, handle: listStreams, inCluster: (*clustered).listStreams},
	{name: "STREAM.CREATE", minArgs: 1, maxArgs: 1, response: "stream_create", handle: createStream, inCluster: (*clustered).createStream},
	{name: "STREAM.UPDATE", minArgs: 1, maxArgs: 1, response: "stream_update", handle: updateStream},
	{name: "STREAM.INFO", minArgs: 1, maxArgs: 1, response: "stream_info", zero: api.Page{}, handle: streamInfo, inCluster: (*clustered).streamInfo},
	{name: "STREAM.DELETE", minArgs: 1, maxArgs: 1, response: "stream_delete", handle: deleteStream, inCluster: (*clustered).deleteStream},
	{name: "STREAM.PURGE", minArgs: 1, maxArgs: 1, response: "stream_purge", zero: purged{}, handle: purgeStream},
	{name: "STREAM.MSG.GET", minArgs: 1, maxArgs: 1, response: "stream_msg_get", noAudit: true, handle: getMessage},
	{name: "STREAM.MSG.DELETE", minArgs: 1, maxArgs: 1, response: "stream_msg_delete", handle: deleteMessage},
	{name: "STREAM.SNAPSHOT", minArgs: 1, maxArgs: 1, response: "stream_snapshot", handle: snapshotStream, inCluster: (*clustered).snapshotStream},
	{name: "STREAM.RESTORE", minArgs: 1, maxArgs: 1, response: "stream_restore", zero: api.RestoreResponse{}, handle: restoreStream, inCluster: (*clustered).restoreStream},

	{name: "CONSUMER.CREATE", minArgs: 1, maxArgs: -1, response: "consumer_create", handle: createConsumer},
	{name: durableCreate, minArgs: 2, maxArgs: 2, response: "consumer_create", handle: createConsumer},
	{name: "CONSUMER.INFO", minArgs: 2, maxArgs: 2, response: "consumer_info", handle: consumerInfo},
	{name: "CONSUMER.DELETE", minArgs: 2, maxArgs: 2, response: "consumer_delete", handle: deleteConsumer},
	{name: "CONSUMER.NAMES", minArgs: 1, maxArgs: 1, response: "consumer_names", zero: consumerPage{Consumers: []any{}}, handle: consumerNames},
	{name: "CONSUMER.LIST", minArgs: 1, maxArgs: 1, response: "consumer_list", zero: consumerPage{Consumers: []any{}}, handle: listConsumers},
	{name: "CONSUMER.PAUSE", minArgs: 2, maxArgs: 2, response: "consumer_pause", zero: pauseState{}, handle: pauseConsumer},
	{name: "CONSUMER.RESET", minArgs: 2, maxArgs: 2, response: "consumer_reset", zero: resetState{}, noAudit: true, handle: resetConsumer},
	{name: "CONSUMER.UNPIN", minArgs: 2, maxArgs: 2, response: "consumer_unpin", handle: unpinConsumer},

	{name: "STREAM.LEADER.STEPDOWN", minArgs: 1, maxArgs: 1, response: "stream_leader_stepdown", handle: needsReplicas, inCluster: (*clustered).stepDown},
	{name: "STREAM.PEER.REMOVE", minArgs: 1, maxArgs: 1, response: "stream_remove_peer", handle: needsReplicas, inCluster: (*clustered).removePeer},
	{name: "STREAM.PEER.EVACUATE", minArgs: 1, maxArgs: 1, response: "stream_evacuate_peer", handle: needsReplicas, inCluster: (*clustered).removePeer},
	{name: "STREAM.CANCEL_MOVE", minArgs: 1, maxArgs: 1, response: "stream_cancel_move", handle: needsReplicas, inCluster: (*clustered).cancelMove},
	{name: "CONSUMER.LEADER.STEPDOWN", minArgs: 2, maxArgs: 2, response: "consumer_leader_stepdown", handle: needsReplicas, inCluster: (*clustered).stepDown},
	{name: "CONSUMER.PEER.REMOVE", minArgs: 2, maxArgs: 2, response: "consumer_remove_peer", handle: needsReplicas, inCluster: (*clustered).removePeer},
	{name: "CONSUMER.PEER.EVACUATE", minArgs: 2, maxArgs: 2, response: "consumer_evacuate_peer", handle: needsReplicas, inCluster: (*clustered).removePeer},
	{name: "META.LEADER.STEPDOWN", response: "meta_leader_stepdown", handle: needsReplicas, inCluster: (*clustered).needsSystemAccount},
	{name: "SERVER.REMOVE", response: "meta_server_remove", handle: needsReplicas, inCluster: (*clustered).needsSystemAccount},
}

// findCall returns the call for a subject of the API, and its arguments. For an unknown subject, it returns a call
// that fails.
func findCall(subject string) (*call, []string) {
	for i := range calls {
		c := &calls[i]
		rest, ok := strings.CutPrefix(strings.TrimPrefix(subject, apiPrefix), c.name)
		if !ok || rest != "" && rest[0] != '.' {
			continue
		}
		if args := strings.Split(rest, ".")[1:]; len(args) >= c.minArgs && (len(args) <= c.maxArgs || c.maxArgs < 0) {
			return c, args
		}
	}
	return &call{response: "system", handle: unknownCall}, nil
}

// kind classifies the call by its verb.
func (c *call) kind() messageKind {
	switch verb := c.name[strings.LastIndexByte(c.name, '.')+1:]; {
	case verb == "INFO" || verb == "NAMES" || verb == "LIST" || verb == "GET":
		return kindRead
	case c.name == "STREAM.DELETE":
		return kindDelete
	}
	return kindWrite
}

func unknownCall(r *request) (any, *api.Error) {
	err := api.CodeBadRequest.Err()
	err.Description += ": unknown API subject " + r.subject
	return nil, err
}

func needsReplicas(*request) (any, *api.Error) { return nil, api.CodeClusterRequired.Err() }

func accountInfo(r *request) (any, *api.Error) {
	for _, st := range r.account.streamList() {
		st.settle()
	}
	return r.account.info(), nil
}

// encode returns the JSON of a response.
func (c *call) encode(result any, err *api.Error) []byte {
	if err != nil {
		result = c.zero
	}
	head := struct {
		Type  string     `json:"type"`
		Error *api.Error `json:"error,omitempty"`
	}{"io.nats.jetstream.api.v1." + c.response + "_response", err}
	response, failure := mergeJSON(head, result)
	if failure != nil { // a time beyond the year 9999, for example
		return c.encode(nil, api.CodeStreamFailed.Err(failure))
	}
	return response
}

// mergeJSON encodes the fields of head, which has some, and of rest, which may be nil, as one object.
func mergeJSON(head, rest any) ([]byte, error) {
	a, errHead := json.Marshal(head)
	b, errRest := json.Marshal(rest)
	if err := cmp.Or(errHead, errRest); err != nil || !bytes.HasPrefix(b, []byte(`{"`)) {
		return a, err
	}
	a[len(a)-1] = ','
	return append(a, b[1:]...), nil
}
