package client

import (
	"net/url"
	"strings"
	"testing"
)

func TestMalformedURLHidesPassword(t *testing.T) {
	for _, server := range []string{"nats://u:QQ/x@host", "nats://u:QQ#x@host", "nats://u:x%QQ@host"} {
		_, err := url.Parse(server)
		if got := (&client{servers: server}).connectError(err).Error(); strings.Contains(got, "QQ") {
			t.Errorf("%s: %s", server, got)
		}
	}
}
