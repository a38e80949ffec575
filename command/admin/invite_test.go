package admin

import (
	"bytes"
	"strings"
	"testing"

	"shoal/command/console"
)

func TestShowInvitation(t *testing.T) {
	var out, notes bytes.Buffer
	a := newClient(console.Streams{Out: &out, Err: &notes})
	if err := a.showInvitation(&inviteResponse{Token: "shoal1-x", TLS: true}, false); err != nil {
		t.Fatal(err)
	}
	if out.String() != "SHOAL_INVITE=shoal1-x shoal\n" || !strings.Contains(notes.String(), "ca_file") {
		t.Errorf("%q, %q", out.String(), notes.String())
	}
}
