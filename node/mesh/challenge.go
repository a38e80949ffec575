package mesh

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"shoal/node/auth"
	"shoal/node/transport"
	"shoal/wire"
)

// How two shoal nodes prove to each other that they know the password of the cluster, which never crosses
// the wire:
//
//	accepts: INFO     {"server_id":"A","auth_required":true,"shoal":{"nonce":"a"}}
//	dials:   CONNECT  {"name":"D","cluster":"c","shoal_nonce":"d","shoal_proof":HMAC(dial, a, d, A, D, c)}
//	dials:   INFO     {"server_id":"D"}
//	accepts: INFO     {"server_id":"A","shoal":{"proof":HMAC(accept, a, d, A, D, c)}}
//
// The last INFO is the one with which a compressed stream begins; without compression it is there for this
// alone. Until it has come, the dialling side listens to nothing else, and sends neither interest nor
// messages. Whoever has been told by gossip where a peer is has come to the right place only then.
//
// Neither proof is one for the other direction, or for other servers, or a second time. With TLS, neither is one
// for another connection. Without it, where only gossip has told of an address, both are tied to that address,
// which has to be one of the accepting side's. So somebody in between has nothing of them. The dialling side
// proves itself first, because anybody can dial, but few are dialled: so what an HMAC gives away, a chance
// to guess the password, is for those to whom the cluster has been led.
//
// nats-server has nothing of that, and gets the password itself; so does a shoal node that knows its
// password only as a hash. But both get it only where somebody has configured a route, and a nats-server
// also where a peer that belongs to the cluster has said that there is one.

// challenge is what one side of a connection knows of the proofs. It belongs to the reader.
type challenge struct {
	word     string // the word of a stream; empty for a route
	nonce    string // of the accepting side
	dialler  string // ID with which the dialling side has proved itself, empty if it has not
	answer   string // proof that the accepting side owes
	expected []byte // proof that the dialling side waits for, nil if none
	proven   bool   // the other side has shown that it knows the password
}

// newNonce returns a number that nobody has seen before.
func newNonce() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// proofs returns the proofs of the two sides of a handshake. binding is what ties them to an encrypted
// connection.
func proofs(key []byte, acceptsNonce, dialsNonce, acceptsID, dialsID, cluster, binding string) (dials, accepts []byte) {
	of := func(what string) []byte {
		parts := []string{what, acceptsNonce, dialsNonce, acceptsID, dialsID, cluster}
		if binding != "" {
			parts = append(parts, binding)
		}
		return code(key, parts...)
	}
	return of("dial"), of("accept")
}

// hashed reports whether the password is known only as a hash, by which nothing can be proved.
func (o *ClusterOptions) hashed() bool { return auth.IsHash(o.Password) }

// challenge returns a nonce for whoever has connected, empty if this node could not prove anything.
func (r *route) challenge() string {
	if r.mesh.ownKey() != nil {
		r.proof.nonce = newNonce()
	}
	return r.proof.nonce
}

// authenticate decides whether whoever has connected may become a peer. Its address pays for what is
// refused, as that of a client does.
func (r *route) authenticate(o *wire.ConnectOptions) error {
	attempt := r.mesh.peerFailures.Attempt(r.IP(), auth.Credentials{User: o.User, Password: o.Pass})
	r.suspect = attempt.IsSuspect
	cost := auth.CostFree
	if o.ShoalProof == "" && r.mesh.options().Cluster.hashed() {
		cost = auth.CostHash
	}
	hold, err := attempt.Try(cost, func() error { return r.examine(o) })
	if err != nil {
		return refusedLogin(err, hold)
	}
	return nil
}

// examine looks at the credentials or the proof of whoever has connected, and returns why they are no good, if so.
func (r *route) examine(o *wire.ConnectOptions) error {
	own := &r.mesh.options().Cluster
	p, key := &r.proof, r.mesh.ownKey()
	byCertificate := own.certificateDecides()
	if byCertificate && !own.recognize(r.Certificate()) {
		return errors.New("its certificate neither names the user of --cluster nor a host of routes or join, as far as these count here")
	}
	switch {
	case !own.wantsPassword(), byCertificate && o.ShoalProof == "":
		return nil
	case o.ShoalProof == "":
		want := auth.Simple{User: own.User, Password: own.Password}
		err := want.Authenticate(auth.Credentials{User: o.User, Password: o.Pass, Suspect: r.suspect})
		p.proven = err == nil
		return err
	case p.nonce == "" || key == nil: // a reload may have removed the key
		return errors.New("it proves to know a password that is not known here, or only as a hash")
	}
	binding, err := tlsBinding(r.TLS())
	if err == nil && o.ShoalDialled != "" {
		binding, err = r.wayBinding(o.ShoalDialled)
	}
	if err != nil {
		return err
	}
	dials, accepts := proofs(keyFor(p.word, key), p.nonce, o.ShoalNonce, r.mesh.id, o.Name, o.Cluster, binding)
	if o.Name == "" || o.Name == r.mesh.id || !isCode(o.ShoalProof, dials) {
		return errors.New("it does not know the password of the cluster here" + compareClusters)
	}
	p.dialler, p.answer, p.proven = o.Name, hex.EncodeToString(accepts), true
	return nil
}

// wayProto is the version of [wire.ShoalInfo.Proto] from which on a proof can be bound to the address that was
// dialled.
const wayProto = 4

const dialledText = "dialled "

// wayBinding returns what ties a proof to the address that the other side has dialled, or an error if that is none
// of this node's: then somebody in between passes on what two servers prove to each other.
func (r *route) wayBinding(dialled string) (string, error) {
	if dialled != r.mesh.members.route && dialled != r.LocalAddr() {
		return "", fmt.Errorf("it has dialled %s, which is no address of this server: somebody in between may want to read along; "+
			"if that address is right, set --cluster_advertise to it", dialled)
	}
	return dialledText + dialled, nil
}

// refusedLogin is how a connection ends whose login is refused, which it is told after a while. While too many
// wait to be looked at it is told nothing, or it might not come again.
func refusedLogin(err error, hold time.Duration) *transport.Ending {
	refused := &transport.Ending{Reason: transport.ReasonAuthFailure, Err: err, Delay: hold}
	if !errors.Is(err, auth.ErrBusy) {
		refused.Text = wire.TextAuthorization
	}
	return refused
}

// compareClusters tells an operator what to look at.
const compareClusters = "; compare --cluster and --cluster_pass_file on both servers, or make a new invitation"

// verify checks, in the second INFO of a server that was dialled, that it knows the password as well.
func (r *route) verify(info *wire.ServerInfo) error {
	want := r.proof.expected
	if want == nil {
		return nil
	}
	if info.Shoal == nil || !isCode(info.Shoal.Proof, want) {
		return &transport.Ending{Reason: transport.ReasonAuthFailure,
			Err: fmt.Errorf("%q at %s has not proved that it knows the password of the cluster", nameIn(info), r.RemoteAddr())}
	}
	r.proof.expected, r.proof.proven = nil, true
	return nil
}

// keyFor binds a key to the word of a stream, so that a proof is valid neither for another word nor for a route.
func keyFor(word string, key []byte) []byte {
	if word == "" {
		return key
	}
	return code(key, "stream", word)
}
