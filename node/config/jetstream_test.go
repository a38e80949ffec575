package config

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"shoal/node/jetstream"
	"shoal/streams/api"
)

func TestJetStream(t *testing.T) {
	limited := api.Unlimited()
	limited.MaxMemory, limited.MaxStorage, limited.MaxStreams, limited.MaxBytesRequired = 0, 1<<30, 2, true
	for text, want := range map[string]jetstream.Options{
		`jetstream { unique_tag: "az:", replace_after: "1h" }`: {Enabled: true, UniqueTag: "az:", ReplaceAfter: time.Hour},
		"jetstream: true":                                        {Enabled: true},
		"jetstream: enabled, store_dir: d":                       {Enabled: true, StoreDir: "d"},
		"jetstream { enabled: false, domain: hub }":              {Domain: "hub"},
		`jetstream { store: d, max_mem: 0, max_file: "2G" }`:     {Enabled: true, StoreDir: "d", MaxMemory: -1, MaxStorage: 2 << 30},
		"jetstream { max_mem: -1, strict: false, sync: always }": {Enabled: true, AllowUnknownFields: true},
		"feature_flags { js_ack_fc_v2: true, other: true }":      {AckV2: true},
		`jetstream { limits { duplicate_window: "1s", batch { max_msgs: 5 } } }`: {
			Enabled: true, Limits: api.ServerLimits{DuplicateWindow: time.Second, MaxBatchMsgs: 5},
		},
		`accounts { A { jetstream: enabled }, B { jetstream: disabled }
			C { jetstream { max_mem: 0, max_file: 1GB, max_streams: 2, max_bytes_required: true } } }`: {
			Accounts: map[string]api.AccountLimits{"A": api.Unlimited(), "C": limited},
		},
	} {
		if got := load(t, text).Node.JetStream; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v", text, got)
		}
	}
}

// TestJetStreamErrors loads with ignoreUnsupported, which must not hide any of them.
func TestJetStreamErrors(t *testing.T) {
	for text, want := range map[string]string{
		"jetstream { key: s3cret }":                "jetstream.key: shoal does not encrypt streams",
		"jetstream { tpm {} }":                     "jetstream.tpm: shoal does not encrypt streams",
		"jetstream: maybe":                         "must be enabled, disabled or a block",
		`jetstream { max_file: "9999999999T" }`:    "must be a size",
		"jetstream { domian: a }":                  "did you mean domain?",
		"store_dir: a, jetstream { store_dir: b }": "also set at the top level",
	} {
		if _, _, err := Load(write(t, "shoal.conf", text), true); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
