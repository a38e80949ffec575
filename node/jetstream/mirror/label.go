package mirror

import (
	"cmp"
	"crypto/sha256"
	"strconv"
	"strings"

	"shoal/streams"
	"shoal/streams/api"
)

// HeaderIdentity carries an [Identity] in the request for a sourcing consumer, and in the response.
const HeaderIdentity = "Nats-Stream-Identity"

const hashSize = 8

// Identity distinguishes a stream from earlier streams with the same name.
func Identity(s *streams.Stream) string { return hash(strconv.FormatInt(s.Created().UnixNano(), 10)) }

func hash(text string) string {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	sum := sha256.Sum256([]byte(text))
	for i := range hashSize {
		sum[i] = digits[int(sum[i])%len(digits)]
	}
	return string(sum[:hashSize])
}

// label identifies a source in the Nats-Stream-Source header, which reads
//
//	<origin> <sequence> <filters> <destinations> <original subject> <identity>
//
// nats-server writes the same text, so either server can resume from a backup that the other has made.
type label struct {
	origin    string
	selection string // filters and destinations
	key       string // names the position in the stream
}

// Key returns the name under which a stream stores its position in a source.
func Key(s *api.Source) string { return labelOf(s).key }

func labelOf(s *api.Source) label {
	l := label{origin: s.Name, selection: cmp.Or(s.FilterSubject, ">") + " >"}
	if s.External != nil {
		l.origin += ":" + hash(s.External.API)
	}
	if s.Consumer != nil {
		l.origin += ":C=" + hash(s.Consumer.Name)
	}
	var filters, destinations []string
	for _, t := range s.SubjectTransforms {
		filters, destinations = append(filters, cmp.Or(t.Src, ">")), append(destinations, cmp.Or(t.Dest, ">"))
	}
	if filters != nil {
		l.selection = strings.Join(filters, "\f") + " " + strings.Join(destinations, "\f")
	}
	l.key = l.origin + " " + l.selection
	return l
}

func (l *label) appendValue(b []byte, seq uint64, subject []byte, identity string) []byte {
	b = strconv.AppendUint(append(append(b, l.origin...), ' '), seq, 10)
	b = append(append(b, ' '), l.selection...)
	b = append(append(b, ' '), subject...)
	if identity != "" {
		b = append(append(b, ' '), identity...)
	}
	return b
}

// Positions recovers the positions of a stream in its sources from the stream's messages. It is indexed by [Key].
type Positions map[string]uint64

// NewPositions returns the position 0 for each source.
func NewPositions(sources []*api.Source) Positions {
	p := make(Positions)
	for _, s := range sources {
		p[Key(s)] = 0
	}
	return p
}

// Observe takes the header block of the next message.
func (p Positions) Observe(header []byte) {
	if len(p) == 0 {
		return
	}
	origin, rest, _ := strings.Cut(string(api.Header(header, api.HeaderStreamSource)), " ")
	number, rest, _ := strings.Cut(rest, " ")
	seq, err := strconv.ParseUint(number, 10, 64)
	// A destination may contain spaces, so the key can end at any of them.
	for key := origin + " " + rest; err == nil && key != ""; key = key[:max(strings.LastIndexByte(key, ' '), 0)] {
		if _, ok := p[key]; ok {
			p[key] = seq
			return
		}
	}
}
