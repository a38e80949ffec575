package precheck

import (
	"encoding/json"
	"fmt"
	"strings"

	"shoal/streams/api"
)

// streamDetail is a stream on the page jsz.
type streamDetail struct {
	Name      string
	Config    json.RawMessage
	State     struct{ Bytes uint64 }
	Consumers []struct {
		Name   string
		Config json.RawMessage
	} `json:"consumer_detail"`
}

// addStreams checks the streams of one server.
func (u *usage) addStreams(ask askFunc, version string) error {
	var page struct {
		Accounts []struct {
			Name    string
			Streams []streamDetail `json:"stream_detail"`
		} `json:"account_details"`
	}
	if err := ask("jsz", map[string]any{"accounts": true, "streams": true, "consumer": true, "config": true, "limit": 1 << 20}, &page); err != nil {
		return err
	}
	for _, account := range page.Accounts {
		for _, s := range account.Streams {
			if !strings.HasPrefix(s.Name, "$MQTT_") {
				u.addStream(inAccount(s.Name, account.Name), &s)
			}
		}
	}
	var minor int
	if _, err := fmt.Sscanf(version, "2.%d", &minor); err == nil && len(u.streams) > 0 && minor < 15 {
		f := u.report.add(differs, "An import from nats-server before 2.15 is slow, and consumers may repeat messages")
		if minor < 11 {
			f.advice = "Stop the consumers before the cutover."
		}
	}
	return nil
}

// addStream validates the configurations of a stream and its consumers as the server does when it creates them.
func (u *usage) addStream(name string, s *streamDetail) {
	r, limits := u.report, api.Limits{Account: api.Unlimited(), Clustered: true}
	u.streams[name] = max(u.streams[name], s.State.Bytes)
	var stream api.StreamConfig
	err := api.Decode(s.Config, &stream, true)
	if err == nil {
		err = stream.Prepare(limits, false)
	}
	if err != nil {
		r.add(fails, "shoal refuses a stream ("+err.Description+")", name)
		return
	}
	r.addWorking("key-value buckets", strings.HasPrefix(name, "KV_"))
	r.addWorking("object buckets", strings.HasPrefix(name, "OBJ_"))
	r.addWorking("replicas", stream.Replicas > 1)
	for _, origin := range stream.Origins() {
		r.addWorking("mirrors and sources", true)
		if origin.External != nil && strings.HasPrefix(origin.External.API, "$JS.") {
			r.add(differs, "Copying from another domain needs a nats-server in between (docs/migration.md)", name)
		}
	}
	if stream.Replicas > 1 || stream.Placement != nil {
		r.add(differs, "An imported stream has one replica and no placement until you edit it", name)
	}
	if stream.PersistMode == api.PersistAsync {
		r.add(differs, "persist_mode async has no effect", name)
	}
	for _, c := range s.Consumers {
		u.consumers[[2]string{name, c.Name}] = true
		var consumer api.ConsumerConfig
		err := api.Decode(c.Config, &consumer, true)
		if err == nil {
			err = consumer.Prepare(&stream, limits, false)
		}
		switch {
		case err != nil:
			r.add(fails, "shoal refuses a consumer ("+err.Description+")", c.Name+" of "+name)
		case consumer.Durable != "" && consumer.Replicas > 0 && consumer.Replicas < stream.Replicas:
			r.add(differs, "A consumer always has as many replicas as its stream", c.Name+" of "+name)
		}
	}
}
