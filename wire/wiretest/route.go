package wiretest

import "fmt"

// RouteHandshake returns the CONNECT and INFO of a nats-server with the given ID in cluster C.
func RouteHandshake(id string) string {
	return fmt.Sprintf(`CONNECT {"echo":true,"headers":true,"name":"%[1]s","cluster":"C","lnoc":true,"ln":true}`+"\r\n"+
		`INFO {"server_id":"%[1]s","server_name":"%[1]s","version":"2.15.2","proto":3,"host":"127.0.0.1","port":1,`+
		`"headers":true,"cluster":"C","lnoc":true,"ln":true,"connect_urls":["10.0.0.1:4222"]}`+"\r\n", id)
}

// FinishRoute completes the handshake that [RouteHandshake] has begun, and checks that the server announces
// exactly the given lines of interest, in any order. It returns c.
func (c *Conn) FinishRoute(interest ...string) *Conn {
	c.T.Helper()
	c.Want("PING\r\n")
	c.Send("PONG\r\n")
	got := make(map[string]bool)
	for range interest {
		got[c.Line()] = true
	}
	for _, line := range interest {
		if !got[line] {
			c.T.Fatalf("announced %v, want %q", got, line)
		}
	}
	c.Sync()
	return c
}
