package mesh

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"regexp"
	"slices"
	"sync"
)

// A stream is a connection to the cluster port that is not a route. After TLS, if the cluster has it, the listener
// sends its usual INFO. The first line of the dialer then begins with a word and a version, in place of CONNECT:
//
//	listener: INFO {"server_id":"A","shoal":{"nonce":"a"}}
//	dialer:   RAFT 1 {"name":"D","cluster":"c","shoal_nonce":"d","shoal_proof":"…"}
//	listener: +OK <proof>, or -ERR '<reason>'
//
// The JSON and the proofs are those of a route (see challenge.go), with a key that depends on the word. Gossip sends
// only its word and version, because it authenticates with its own keys.
const (
	// streamProto is the first [wire.ShoalInfo.Proto] that has streams other than gossip.
	streamProto = 5
	// streamVersion is the version of the handshake above.
	streamVersion = "1"
	// wordPattern matches the word of a stream.
	wordPattern = `[A-Z]{1,16}`
)

var validWord = regexp.MustCompile(`^` + wordPattern + `$`)

func checkWord(word string) error {
	if !validWord.MatchString(word) || word == "CONNECT" || word == gossipWord {
		return fmt.Errorf("the word %q is reserved, or is not 1 to 16 capital letters", word)
	}
	return nil
}

// Handle registers the handler of the streams that other servers open with [Mesh.Dial] and the same word. A word has 1
// to 16 capital letters, and one handler.
//
// Each stream calls handle in a separate goroutine, after the peer has authenticated, and is closed when handle
// returns. [Mesh.Close] closes all streams and waits for their handlers.
//
// peerID is the ID that the peer claims. Any server that may join the cluster can claim any ID, even without a route.
func (m *Mesh) Handle(word string, handle func(nc net.Conn, peerID string)) error {
	if err := checkWord(word); err != nil {
		return fmt.Errorf("mesh: %w", err)
	}
	if handle == nil {
		return fmt.Errorf("mesh: the handler of %s is nil", word)
	}
	if !m.streams.register(word, func(r *route, args string) (func(*stream), error) {
		return r.admitStream(word, args, handle)
	}) {
		return fmt.Errorf("mesh: %s already has a handler", word)
	}
	return nil
}

// admitFunc checks the rest of a stream's first line, and returns the function that serves the stream.
type admitFunc func(r *route, args string) (serve func(*stream), err error)

// streams holds the registered words and the open streams. Gossip keeps track of its streams itself.
type streams struct {
	handlers sync.WaitGroup

	mu     sync.Mutex // guards the rest
	words  map[string]admitFunc
	open   map[*stream]bool
	closed bool
}

func (t *streams) init() { t.words, t.open = make(map[string]admitFunc), make(map[*stream]bool) }

// register reports false if the word is taken.
func (t *streams) register(word string, admit admitFunc) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.words[word] != nil {
		return false
	}
	t.words[word] = admit
	return true
}

func (t *streams) lookup(word string) admitFunc {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.words[word]
}

// addStream tracks an authenticated stream until it is closed, and starts its handler unless that is nil. It fails if
// a shutdown or a reload during the handshake would have closed the stream.
func (m *Mesh) addStream(s *stream, handler func()) error {
	t := &m.streams
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || s.isRevoked(&m.options().Cluster) {
		return net.ErrClosed
	}
	t.open[s] = true
	s.onClose = func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.open, s)
	}
	if handler != nil {
		t.handlers.Go(handler)
	}
	return nil
}

func (t *streams) list() []*stream {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.open))
}

// close closes all streams and refuses new ones.
func (t *streams) close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	for _, s := range t.list() {
		s.Close()
	}
}

// stream is the connection that a handler or the caller of Dial gets.
type stream struct {
	net.Conn
	reader  io.Reader            // begins with the bytes that were read together with the handshake
	opts    *ClusterOptions      // the options when the handshake began
	tls     *tls.ConnectionState // nil without TLS
	onClose func()               // may be nil

	writing sync.Mutex // serializes writes, which the TLS stream of package transport requires
}

func (s *stream) setUnread(b []byte) { s.reader = io.MultiReader(bytes.NewReader(b), s.Conn) }

func (s *stream) Read(b []byte) (int, error) { return s.reader.Read(b) }

func (s *stream) Write(b []byte) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.Conn.Write(b)
}

// WriteBuffers writes several buffers, in one system call if the connection can.
func (s *stream) WriteBuffers(b *net.Buffers) (int64, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	return b.WriteTo(s.Conn)
}

func (s *stream) Close() error {
	if s.onClose != nil {
		s.onClose()
	}
	return s.Conn.Close()
}

// isRevoked reports whether o has another password, turns TLS on or off, or no longer pins the peer's key.
func (s *stream) isRevoked(o *ClusterOptions) bool {
	if o.User != s.opts.User || o.Password != s.opts.Password || (o.TLS == nil) != (s.tls == nil) {
		return true
	}
	return o.TLS != nil && o.TLS.CheckPin(s.tls.PeerCertificates) != nil
}
