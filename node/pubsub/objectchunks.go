package pubsub

import (
	"slices"

	"shoal/subjects"
)

// chunkRefusal replaces status 503 for a chunk of an object. After that status, nats.go sends the chunk again, but
// out of order and from a buffer that it has reused. So a change of leader would corrupt the object, and the upload
// would report success.
const chunkRefusal = `{"error":{"code":503,"err_code":10008,"description":"the bucket is missing or changes its leader; put the object again"}}`

// isObjectChunk reports whether subject is that of an object's chunk, and shoal serves replicated streams here.
func (c *cache) isObjectChunk(subject []byte) bool {
	if !hasPrefix(subject, "$O.") || !subjects.Match("$O.*.C.*", string(subject)) {
		return false
	}
	c.index.Match([]byte("$JS.API.INFO"), &c.result)
	return slices.ContainsFunc(c.result.Queues, func(q subjects.Group[*subscription]) bool { return q.Name == EntryQueue })
}
