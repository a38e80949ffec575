package api

// SnapshotRequest asks for an archive of a stream.
type SnapshotRequest struct {
	DeliverSubject string `json:"deliver_subject"`
	NoConsumers    bool   `json:"no_consumers,omitempty"`
	ChunkSize      int    `json:"chunk_size,omitempty"`
	WindowSize     int    `json:"window_size,omitempty"` // bytes that may be unacknowledged
	CheckMessages  bool   `json:"jsck,omitempty"`        // shoal verifies checksums on every read
}

// Snapshot describes an archive. It is the response to a [SnapshotRequest], and the request for a restore.
type Snapshot struct {
	Config StreamConfig `json:"config"`
	State  StreamState  `json:"state"`
}

// RestoreResponse names the subject for the chunks of an archive.
type RestoreResponse struct {
	DeliverSubject string `json:"deliver_subject"`
}

// keyRestoring is the metadata key of a stream that a restore is filling. Clients cannot set it.
const keyRestoring = "_shoal.restoring"

// ForRestore returns the configuration that a stream has while a restore fills it. It reserves the subjects and
// records message IDs, TTLs and schedules, but does not evict, refuse or republish messages.
func (c *StreamConfig) ForRestore() *StreamConfig {
	return &StreamConfig{
		Name: c.Name, Subjects: c.Subjects, Storage: c.Storage, Replicas: c.Replicas, Retention: c.Retention,
		DuplicateWindow: c.DuplicateWindow, AllowMsgTTL: c.AllowMsgTTL, AllowMsgSchedules: c.AllowMsgSchedules,
		Placement: c.Placement, Metadata: map[string]string{keyRestoring: "true"},
	}
}

// IsRestoring reports whether c comes from [StreamConfig.ForRestore].
func (c *StreamConfig) IsRestoring() bool { return c.Metadata[keyRestoring] != "" }
