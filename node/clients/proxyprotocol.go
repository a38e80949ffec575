package clients

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"shoal/node/transport"
)

// With the PROXY protocol, a proxy sends a header with the client's address before the client's bytes.
// Version 1 is a line of text and version 2 is binary. See
// https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt.

const (
	// proxyTimeout limits the wait for the header, as in nats-server.
	proxyTimeout = 5 * time.Second

	proxyLinePrefix = "PROXY "
	maxProxyLine    = 107 // including CRLF
	proxySignature  = "\r\n\r\n\x00\r\nQUIT\n"
	proxyHeadSize   = len(proxySignature) + 4
)

var (
	// errIncomplete means that the parser needs more bytes.
	errIncomplete = errors.New("the PROXY header is incomplete")
	// errNoHeader means that the connection does not begin with a PROXY header.
	errNoHeader = errors.New("there is no PROXY header")
)

// parseProxy parses the header at the start of b, and returns its length and the client's address. The
// address is invalid if the header has none, as for the proxy's own connections.
func parseProxy(b []byte) (size int, from netip.AddrPort, err error) {
	switch {
	case mayStartWith(b, proxyLinePrefix):
		return parseProxyV1(b)
	case mayStartWith(b, proxySignature):
		return parseProxyV2(b)
	}
	return 0, from, errNoHeader
}

// mayStartWith reports whether b and text are equal up to the length of the shorter one.
func mayStartWith(b []byte, text string) bool {
	n := min(len(b), len(text))
	return string(b[:n]) == text[:n]
}

// parseProxyV1 parses a text header.
func parseProxyV1(b []byte) (size int, from netip.AddrPort, err error) {
	end := bytes.Index(b[:min(len(b), maxProxyLine)], []byte("\r\n"))
	switch {
	case end < 0 && len(b) < maxProxyLine:
		return 0, from, errIncomplete
	case end < 0:
		return 0, from, fmt.Errorf("PROXY line: it is longer than %d bytes", maxProxyLine)
	}
	size = end + len("\r\n")
	fields := strings.Fields(string(b[len(proxyLinePrefix):end]))
	if len(fields) > 0 && fields[0] == "UNKNOWN" {
		return size, from, nil
	}
	if len(fields) != 5 || fields[0] != "TCP4" && fields[0] != "TCP6" {
		return 0, from, errors.New("PROXY line: want UNKNOWN, or TCP4 or TCP6 with two addresses and two ports")
	}
	var ports [2]uint64
	var addrs [2]netip.Addr
	for i := range addrs {
		if addrs[i], err = netip.ParseAddr(fields[1+i]); err != nil || addrs[i].Zone() != "" || addrs[i].Is4() != (fields[0] == "TCP4") {
			return 0, from, fmt.Errorf("PROXY line: %q is not an address for %s", fields[1+i], fields[0])
		}
		if ports[i], err = strconv.ParseUint(fields[3+i], 10, 16); err != nil {
			return 0, from, fmt.Errorf("PROXY line: %q is not a port", fields[3+i])
		}
	}
	return size, netip.AddrPortFrom(addrs[0].Unmap(), uint16(ports[0])), nil
}

// parseProxyV2 parses a binary header.
func parseProxyV2(b []byte) (size int, from netip.AddrPort, err error) {
	if len(b) < proxyHeadSize {
		return 0, from, errIncomplete
	}
	head := b[len(proxySignature):proxyHeadSize]
	command, family := head[0], head[1]
	length := int(binary.BigEndian.Uint16(head[2:]))
	size = proxyHeadSize + length
	var ip int // length of an address
	switch {
	case command != 0x20 && command != 0x21:
		return 0, from, fmt.Errorf("PROXY header: version and command %#02x, want 0x20 or 0x21", command)
	case command == 0x20 || family == 0x01: // the proxy's own connection, or an unspecified source
	case family == 0x11:
		ip = 4
	case family == 0x21:
		ip = 16
	default:
		return 0, from, fmt.Errorf("PROXY header: family and protocol %#02x, want TCP over IPv4 or IPv6", family)
	}
	if length < 2*(ip+2) && ip > 0 {
		return 0, from, fmt.Errorf("PROXY header: %d bytes are too few for two addresses and ports", length)
	}
	if len(b) < size {
		return 0, from, errIncomplete
	}
	if ip > 0 {
		addr, _ := netip.AddrFromSlice(b[proxyHeadSize : proxyHeadSize+ip])
		port := binary.BigEndian.Uint16(b[proxyHeadSize+2*ip:])
		from = netip.AddrPortFrom(addr.Unmap(), port)
	}
	return size, from, nil
}

// readProxyHeader consumes the PROXY header of a new client. A client without one has connected directly.
func (c *client) readProxyHeader() error {
	deadline := time.Now().Add(proxyTimeout)
	for {
		size, from, err := parseProxy(c.Unread())
		switch {
		case err == nil:
			c.Advance(size)
			if from.IsValid() {
				c.SetRemoteAddr(from.String())
			}
			return nil
		case err == errNoHeader:
			return nil
		case err != errIncomplete:
			return &transport.Ending{Reason: transport.ReasonProtocol, Err: err}
		}
		had := len(c.Unread())
		if err := c.Await(time.Until(deadline)); err != nil {
			return err
		}
		if len(c.Unread()) == had {
			return &transport.Ending{Reason: transport.ReasonProtocol, Err: fmt.Errorf("%w after %v", err, proxyTimeout)}
		}
	}
}
