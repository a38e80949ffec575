package membership

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// A member describes itself with tags, a map of short strings that is part of every alive message and every
// full sync. The encoded map must fit in 512 bytes, and longer tags mean fewer messages per packet. So this
// package uses one-letter keys. Longer keys belong to the caller.
const (
	tagName          = "n"
	tagGeneratedName = "g" // present if the name is generated
	tagCluster       = "c" // prefixed with '~' unless the name is configured
	tagVersion       = "v"
	tagProtocol      = "p" // supported versions of tags and queries, such as "1-2"
	tagState         = "s" // one of stateLetters
	tagRoute         = "r" // ":port" stands for the member's gossip IP address
	tagClient        = "u"
	tagMonitor       = "m"
	tagBoot          = "b" // milliseconds since 1970, base 36
	tagRing          = "k" // generation of the member's keys, base 36
)

// The range of tag and query versions that this build supports.
const protocolMin, protocolMax = 1, 1

const (
	// maxInitialTagsSize limits the encoded tags at startup, in bytes. It leaves space for tags that are set
	// later or added by a newer version.
	maxInitialTagsSize = 400
	// maxTagsSize limits the encoded tags at any time. memberlist's limit is 512.
	maxTagsSize = 500
	// maxTagValue and maxTagKey limit the lengths in a caller's tag.
	maxTagValue, maxTagKey = 64, 8
)

// maxTagLengths limits the value of each of this package's tags.
var maxTagLengths = map[string]int{
	tagName: 64, tagGeneratedName: 1, tagCluster: 64, tagVersion: 24, tagProtocol: 8, tagState: 1,
	tagRoute: 72, tagClient: 72, tagMonitor: 72, tagBoot: 13, tagRing: 13,
}

// tagNames holds the names of the tags for error messages.
var tagNames = map[string]string{
	tagName: "server name", tagGeneratedName: "generated-name flag", tagCluster: "cluster name", tagVersion: "version", tagProtocol: "protocol range",
	tagState: "state", tagRoute: "route address", tagClient: "client address", tagMonitor: "monitor address",
	tagBoot: "boot time", tagRing: "key generation",
}

// tagLabel returns the name of a tag for an error message.
func tagLabel(key string) string {
	if name := tagNames[key]; name != "" {
		return name
	}
	return "tag " + strconv.Quote(key)
}

// tagSize returns the encoded size of tags: one marker byte and a msgpack map. It may overestimate by a few
// bytes.
func tagSize(tags map[string]string) int {
	size := 1 + 3
	for k, v := range tags {
		size += textSize(k) + textSize(v)
	}
	return size
}

func textSize(s string) int {
	if len(s) < 32 {
		return 1 + len(s)
	}
	return 3 + len(s)
}

// checkTags returns an error if one tag is too long or the encoded tags exceed maxSize.
func checkTags(tags map[string]string, maxSize int) error {
	for k, v := range tags {
		if limit, ok := maxTagLengths[k]; ok && len(v) > limit {
			return fmt.Errorf("the %s is %d bytes long, %d are allowed: %q", tagLabel(k), len(v), limit, v)
		}
	}
	if size := tagSize(tags); size > maxSize {
		longest := ""
		for k, v := range tags {
			if longest == "" || len(v) > len(tags[longest]) || len(v) == len(tags[longest]) && k < longest {
				longest = k
			}
		}
		return fmt.Errorf("this server's gossip tags take %d bytes, %d are allowed; the longest is the %s: %q",
			size, maxSize, tagLabel(longest), tags[longest])
	}
	return nil
}

// checkTag validates a caller's tag.
func checkTag(key, value string) error {
	switch {
	case len(key) < 2 || len(key) > maxTagKey:
		return fmt.Errorf("the key of a tag has 2 to %d letters, not %q", maxTagKey, key)
	case len(value) > maxTagValue:
		return fmt.Errorf("tag %q is %d bytes long, %d are allowed", key, len(value), maxTagValue)
	case !printable(key) || !printable(value):
		return fmt.Errorf("tag %q has characters that cannot be printed", key)
	}
	return nil
}

// encodeCluster returns the tag value for a cluster name.
func encodeCluster(name string, fixed bool) string {
	if fixed {
		return name
	}
	return "~" + name
}

// encodeTime returns the tag value for a time.
func encodeTime(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 36) }

// decodeTags fills in m from the tags of the member at the gossip address at. An error names the invalid tag.
// Tags are untrusted input: anyone who can send a packet may have written them.
func decodeTags(tags map[string]string, at netip.AddrPort, m *Member) error {
	for k, v := range tags {
		limit, ok := maxTagLengths[k]
		if !ok {
			limit = maxTagsSize
		}
		if len(v) > limit {
			return fmt.Errorf("%s is %d bytes long", tagLabel(k), len(v))
		}
		if !printable(k) || !printable(v) {
			return fmt.Errorf("%s cannot be printed", tagLabel(k))
		}
	}
	m.Name, m.GeneratedName, m.Version = tags[tagName], tags[tagGeneratedName] != "", tags[tagVersion]
	m.Cluster, m.ClusterConfigured = strings.TrimPrefix(tags[tagCluster], "~"), !strings.HasPrefix(tags[tagCluster], "~")
	state := strings.Index(stateLetters, tags[tagState])
	if len(tags[tagState]) != 1 || state < 0 {
		return fmt.Errorf("state %q is unknown", tags[tagState])
	}
	m.State = State(state)
	for k, to := range map[string]*string{tagRoute: &m.Route, tagClient: &m.Client, tagMonitor: &m.Monitor} {
		addr, err := decodeAddress(tags[k], at.Addr())
		if err != nil {
			return fmt.Errorf("%s %q: %w", tagLabel(k), tags[k], err)
		}
		*to = addr
	}
	if b := tags[tagBoot]; b != "" {
		ms, err := strconv.ParseInt(b, 36, 64)
		if err != nil || ms < 0 {
			return fmt.Errorf("boot time %q is not a time", b)
		}
		m.Boot = time.UnixMilli(ms)
	}
	if m.Name == m.ID { // older versions use the ID as the default name
		m.Name, m.GeneratedName = cmp.Or(m.Client, m.Route), true
	}
	m.ring = 0
	if k := tags[tagRing]; k != "" {
		gen, err := strconv.ParseInt(k, 36, 64)
		if err != nil || gen < 0 {
			return fmt.Errorf("key generation %q is not a number", k)
		}
		m.ring = gen
	}
	if _, _, err := decodeRange(tags[tagProtocol]); err != nil {
		return err
	}
	m.Tags = make(map[string]string)
	for k, v := range tags {
		if len(k) > 1 {
			m.Tags[k] = v
		}
	}
	return nil
}

// decodeAddress returns the host:port in an address tag. The host defaults to ip.
func decodeAddress(tag string, ip netip.Addr) (string, error) {
	if tag == "" {
		return "", nil
	}
	host, port, err := net.SplitHostPort(tag)
	if err != nil {
		return "", fmt.Errorf("it is not host:port")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", fmt.Errorf("port %q is invalid", port)
	}
	if host == "" {
		host = ip.Unmap().String()
	}
	if strings.ContainsAny(host, " /@?#%\"'\\<>") {
		return "", fmt.Errorf("host %q is invalid", host)
	}
	return net.JoinHostPort(host, port), nil
}

// decodeRange returns the lowest and the highest version of a protocol.
func decodeRange(tag string) (low, high int, err error) {
	a, b, ok := strings.Cut(tag, "-")
	low, err1 := strconv.Atoi(a)
	high, err2 := strconv.Atoi(b)
	if !ok || err1 != nil || err2 != nil || low < 1 || high < low {
		return 0, 0, fmt.Errorf("protocol range %q is invalid", tag)
	}
	return low, high, nil
}

func printable(s string) bool {
	if !utf8.ValidString(s) {
		return false
	}
	for _, r := range s {
		if !unicode.IsPrint(r) {
			return false
		}
	}
	return true
}

// validID reports whether s is a server ID: 56 capital letters and digits.
func validID(s string) bool {
	if len(s) != 56 {
		return false
	}
	for i := range len(s) {
		if c := s[i]; (c < 'A' || c > 'Z') && (c < '0' || c > '9') {
			return false
		}
	}
	return true
}
