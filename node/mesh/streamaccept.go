package mesh

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"

	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire"
)

// maxFirstLine is the size from which an incomplete first line is not taken for that of a stream.
const maxFirstLine = 4 << 10

// firstLine matches the first line of a stream, and partialFirstLine any incomplete beginning of one.
var (
	firstLine        = regexp.MustCompile(`^(` + wordPattern + `) (\d.*)\r\n`)
	partialFirstLine = regexp.MustCompile(`^(` + wordPattern + `( (\d.*)?)?)?$`)
)

// awaitFirstLine reads an accepted connection until it is clear whether it is a stream. The handshake alarm ends
// the wait.
func (r *route) awaitFirstLine() error {
	for b := r.Unread(); len(b) < maxFirstLine && partialFirstLine.Match(b); b = r.Unread() {
		if err := r.Fill(0); err != nil && err != transport.ErrWoken {
			return err
		}
	}
	return nil
}

// acceptStream returns nil if b does not begin a stream. Otherwise it returns a [pubsub.HandOver], or the refusal.
func (r *route) acceptStream(b []byte) error {
	line := firstLine.FindSubmatch(b[:min(len(b), maxFirstLine)])
	if line == nil {
		return nil
	}
	size, word, args := len(line[0]), string(line[1]), string(line[2])
	admit := r.mesh.streams.lookup(word)
	if admit == nil {
		_, err := r.admitStream(word, args, nil)
		return err
	}
	s := &stream{opts: &r.mesh.options().Cluster, tls: r.TLS()}
	serve, err := admit(r, args)
	if err != nil {
		return err
	}
	return pubsub.HandOver(func(nc net.Conn, unread []byte) {
		r.mesh.engine.Alarms.Cancel(&r.handshake)
		r.mesh.routes.forget(r)
		s.Conn, s.onClose = nc, func() { r.ticket.Leave() }
		if r.Ending() != nil {
			s.Close() // a timeout, a reload or a shutdown came first
			return
		}
		s.setUnread(unread[size:])
		serve(s)
	})
}

// admitStream authenticates the dialer of a stream by the rules for routes, and responds. A nil handle means that the
// word is unknown, which only an authenticated peer may learn.
func (r *route) admitStream(word, args string, handle func(net.Conn, string)) (func(*stream), error) {
	var o wire.ConnectOptions
	version, body, _ := strings.Cut(args, " ")
	needless := func() bool { return o.Pass != "" && !r.mesh.options().Cluster.isHashed() } // a proof was possible
	if version != streamVersion || o.Merge([]byte(body)) != nil || o.Name == "" || o.Name == r.mesh.id || needless() {
		return nil, refusedLogin(fmt.Errorf("the first line of the %s stream is invalid", word), 0)
	}
	r.proof.word = word
	if err := r.authenticate(&o); err != nil {
		return nil, err
	}
	if _, _, err := r.mesh.cluster.preview(o.Cluster, !o.ClusterDynamic, true); err != nil {
		return nil, err
	}
	if handle == nil {
		text := "No Handler For " + word
		return nil, &transport.Ending{Reason: transport.ReasonClientClosed, Text: text, Err: errors.New(text)}
	}
	r.ticket.Leave()
	r.SendLine([]byte("+OK " + r.proof.response + "\r\n"))
	return func(s *stream) {
		if err := r.mesh.addStream(s, func() {
			defer s.Close()
			handle(s, o.Name)
		}); err != nil {
			s.Close()
		}
	}, nil
}
