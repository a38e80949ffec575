package clients

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// proxyV2 returns a binary header.
func proxyV2(command, family byte, rest string) string {
	b := append([]byte(proxySignature), command, family)
	b = binary.BigEndian.AppendUint16(b, uint16(len(rest)))
	return string(b) + rest
}

const (
	proxied4 = "\xc0\x00\x02\x07\xc0\x00\x02\x08\x12\x34\x10\x7e"
	proxied6 = "\x20\x01\x0d\xb8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x07" +
		"\x20\x01\x0d\xb8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x08\x12\x34\x10\x7e"
	mapped = "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff\xc0\x00\x02\x07"
)

// proxyHeaders lists headers with the expected address or error.
var proxyHeaders = []struct{ name, header, want, err string }{
	{"IPv4", "PROXY TCP4 192.0.2.7 192.0.2.8 4660 4222\r\n", "192.0.2.7:4660", ""},
	{"IPv6", "PROXY TCP6 2001:db8::7 2001:db8::8 4660 4222\r\n", "[2001:db8::7]:4660", ""},
	{"IPv4 in IPv6", "PROXY TCP6 ::ffff:192.0.2.7 ::ffff:192.0.2.8 4660 4222\r\n", "192.0.2.7:4660", ""},
	{"unknown", "PROXY UNKNOWN\r\n", "invalid AddrPort", ""},
	{"unknown with addresses", "PROXY UNKNOWN a b c d e f\r\n", "invalid AddrPort", ""},
	{"a long line", "PROXY TCP4 192.0.2.7 192.0.2.8 4660 4222" + strings.Repeat(" ", 65) + "\r\n", "192.0.2.7:4660", ""},
	{"too long", "PROXY TCP4 192.0.2.7 192.0.2.8 4660 4222" + strings.Repeat(" ", 66) + "\r\n", "", "longer than 107 bytes"},
	{"nothing in it", "PROXY \r\n", "", "want UNKNOWN, or TCP4 or TCP6"},
	{"another protocol", "PROXY UDP4 192.0.2.7 192.0.2.8 4660 4222\r\n", "", "want UNKNOWN, or TCP4 or TCP6"},
	{"too few", "PROXY TCP4 192.0.2.7 192.0.2.8 4660\r\n", "", "want UNKNOWN, or TCP4 or TCP6"},
	{"IPv6 as IPv4", "PROXY TCP4 2001:db8::7 192.0.2.8 4660 4222\r\n", "", `"2001:db8::7" is not an address for TCP4`},
	{"IPv4 as IPv6", "PROXY TCP6 2001:db8::7 192.0.2.8 4660 4222\r\n", "", `"192.0.2.8" is not an address for TCP6`},
	{"a zone", "PROXY TCP6 fe80::1%eth0 fe80::2 4660 4222\r\n", "", `"fe80::1%eth0" is not an address for TCP6`},
	{"no address", "PROXY TCP4 localhost 192.0.2.8 4660 4222\r\n", "", `"localhost" is not an address for TCP4`},
	{"no port", "PROXY TCP4 192.0.2.7 192.0.2.8 65536 4222\r\n", "", `"65536" is not a port`},
	{"binary, IPv4", proxyV2(0x21, 0x11, proxied4), "192.0.2.7:4660", ""},
	{"binary, IPv4 with more", proxyV2(0x21, 0x11, proxied4+"\x04\x00\x01x"), "192.0.2.7:4660", ""},
	{"binary, IPv6", proxyV2(0x21, 0x21, proxied6), "[2001:db8::7]:4660", ""},
	{"binary, IPv4 in IPv6", proxyV2(0x21, 0x21, mapped+mapped+"\x12\x34\x10\x7e"), "192.0.2.7:4660", ""},
	{"binary, local", proxyV2(0x20, 0x00, ""), "invalid AddrPort", ""},
	{"binary, local with addresses", proxyV2(0x20, 0x11, proxied4), "invalid AddrPort", ""},
	{"binary, unspecified", proxyV2(0x21, 0x01, "xyz"), "invalid AddrPort", ""},
	{"binary, long", proxyV2(0x21, 0x11, proxied4+strings.Repeat("x", 65000)), "192.0.2.7:4660", ""},
	{"binary, another version", proxyV2(0x31, 0x11, proxied4), "", "version and command 0x31"},
	{"binary, another command", proxyV2(0x22, 0x11, proxied4), "", "version and command 0x22"},
	{"binary, datagrams", proxyV2(0x21, 0x12, proxied4), "", "family and protocol 0x12"},
	{"binary, Unix", proxyV2(0x21, 0x31, strings.Repeat("x", 216)), "", "family and protocol 0x31"},
	{"binary, too short", proxyV2(0x21, 0x11, proxied4[1:]), "", "11 bytes are too few"},
	{"binary, IPv6 too short", proxyV2(0x21, 0x21, proxied4), "", "12 bytes are too few"},
}

func TestParseProxy(t *testing.T) {
	for _, tt := range proxyHeaders {
		t.Run(tt.name, func(t *testing.T) {
			size, from, err := parseProxy([]byte(tt.header + "CONNECT"))
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("got error %v, want %s", err, tt.err)
				}
				return
			}
			if err != nil || size != len(tt.header) || from.String() != tt.want {
				t.Errorf("got %d bytes, %v, %v; want %d, %s", size, from, err, len(tt.header), tt.want)
			}
			header := []byte(tt.header)
			for n := range header {
				if _, _, err := parseProxy(header[:n:n]); err != errIncomplete {
					t.Fatalf("%d bytes of it: %v", n, err)
				}
			}
		})
	}
	for _, direct := range []string{"CONNECT {}\r\n", "PING\r\n", "\r\nPING\r\n", "PROXX", "\x16\x03\x01"} {
		if _, _, err := parseProxy([]byte(direct)); err != errNoHeader {
			t.Errorf("%q: %v", direct, err)
		}
	}
}

func FuzzProxyHeader(f *testing.F) {
	for _, h := range proxyHeaders {
		f.Add([]byte(h.header))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		size, from, err := parseProxy(b)
		if err != nil && (size != 0 || from.IsValid()) || err == nil && (size == 0 || size > len(b)) {
			t.Fatalf("%d bytes, %v, %v", size, from, err)
		}
		for n := range min(len(b), 300) {
			s, a, e := parseProxy(b[:n])
			switch {
			case e == errIncomplete:
			case err == nil && n < size:
				t.Fatalf("%d bytes of %d are enough: %v, %v", n, size, a, e)
			case s != size || a != from || e == nil != (err == nil):
				t.Fatalf("%d bytes give %d, %v, %v, all of them %d, %v, %v", n, s, a, e, size, from, err)
			}
		}
	})
}

func TestThroughProxy(t *testing.T) {
	s := start(t, Options{ProxyProtocol: true})
	for _, tt := range proxyHeaders {
		if tt.err != "" {
			nc := dialRaw(t, s)
			if first := readInfo(t, nc); first.ClientIP != "" {
				t.Errorf("%s: the first INFO says %s", tt.name, first.ClientIP)
			}
			wrap(t, nc, tt.header).WantEnd("")
			wiretest.Eventually(t, "the client is gone", func() bool { return s.Stats().Connections == 0 })
			continue
		}
		for _, cut := range []int{0, 3, len(tt.header) - 1, len(tt.header)} { // all at once, and in two parts
			nc := dialRaw(t, s)
			readInfo(t, nc)
			p := wrap(t, nc, tt.header[:cut])
			p.Send(tt.header[cut:] + `CONNECT {"verbose":false,"protocol":1}` + "\r\nPING\r\nSUB a 1\r\nPING\r\n")
			want, err := netip.ParseAddrPort(tt.want)
			if err != nil {
				want = netip.MustParseAddrPort(nc.LocalAddr().String())
			}
			p.Want("PONG\r\n")
			if line := p.Line(); !strings.Contains(line, fmt.Sprintf(`"client_ip":"%s"`, want.Addr())) {
				t.Errorf("%s: INFO is %s, want %s", tt.name, line, want)
			}
			p.Want("PONG\r\n")
			c := s.clients.all()[0]
			if ip, port := c.HostPort(); ip != want.Addr().String() || port != int(want.Port()) {
				t.Errorf("%s: got host %s and port %d, want %s", tt.name, ip, port, want)
			}
			if addr := c.LogValue().Group()[0].Value.String(); addr != want.String() {
				t.Errorf("%s: the log says %s, want %s", tt.name, addr, want)
			}
			nc.Close()
			wiretest.Eventually(t, "the client is gone", func() bool { return s.Stats().Connections == 0 })
		}
	}
	// A client without a header has connected directly.
	p := dial(t, s, wiretest.ConnectQuiet)
	p.Sync()
	reload(t, s, func(o *Options) { o.ProxyProtocol = false })
	nc := dialRaw(t, s)
	if first := readInfo(t, nc); first.ClientIP != "127.0.0.1" {
		t.Errorf("without the protocol the first INFO says %q", first.ClientIP)
	}
	wrap(t, nc, proxyHeaders[0].header).WantEnd("-ERR 'Unknown Protocol Operation'\r\n")
	p.Sync()
}

// TestThroughProxyWithTLS checks that the header precedes the handshake in every TLS mode.
func TestThroughProxyWithTLS(t *testing.T) {
	for name, tune := range map[string]func(*transport.TLSOptions){
		"required":      func(*transport.TLSOptions) {},
		"available":     func(f *transport.TLSOptions) { f.AllowPlain = true },
		"first":         func(f *transport.TLSOptions) { f.HandshakeFirst = true },
		"perhaps first": func(f *transport.TLSOptions) { f.HandshakeFirst, f.HandshakeDelay = true, wiretest.Timeout },
	} {
		t.Run(name, func(t *testing.T) {
			o, config := testTLS(t)
			tune(o)
			s := start(t, Options{ProxyProtocol: true, TLS: o})
			nc := dialRaw(t, s)
			if !o.HandshakeFirst {
				readInfo(t, nc)
			}
			wrap(t, nc, proxyHeaders[0].header)
			secure := tls.Client(nc, config)
			if o.HandshakeFirst {
				if first := readInfo(t, secure); first.ClientIP != "192.0.2.7" {
					t.Errorf("INFO says %q", first.ClientIP)
				}
			}
			wrap(t, secure, wiretest.ConnectQuiet).Sync()
			if ip, _ := s.clients.all()[0].HostPort(); ip != "192.0.2.7" {
				t.Errorf("the client is at %s", ip)
			}
		})
	}
}

// TestSilentProxy checks that an incomplete header times out, and does not delay a shutdown.
func TestSilentProxy(t *testing.T) {
	s := start(t, Options{ProxyProtocol: true})
	nc := dialRaw(t, s)
	readInfo(t, nc)
	p := wrap(t, nc, "PROXY TCP4 ")
	wiretest.Eventually(t, "the client is there", func() bool { return s.clients.count() == 1 })
	c := s.clients.all()[0]
	c.Wake() // simulates the timeout
	p.WantEnd("")
	wiretest.Eventually(t, "the client is gone", func() bool { return s.Stats().Connections == 0 })

	nc = dialRaw(t, s)
	readInfo(t, nc)
	p = wrap(t, nc, "PROXY TCP4 ")
	began := time.Now()
	s.Close()
	if took := time.Since(began); took > proxyTimeout/2 {
		t.Errorf("the shutdown took %v", took)
	}
	p.WantEnd("")
}
