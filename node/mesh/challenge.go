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

// Two shoal nodes prove to each other that they know the cluster password, without sending it:
//
//	listener: INFO     {"server_id":"A","auth_required":true,"shoal":{"nonce":"a"}}
//	dialer:   CONNECT  {"name":"D","cluster":"c","shoal_nonce":"d","shoal_proof":HMAC(dial, a, d, A, D, c)}
//	dialer:   INFO     {"server_id":"D"}
//	listener: INFO     {"server_id":"A","shoal":{"proof":HMAC(accept, a, d, A, D, c)}}
//
// With compression, the last INFO also starts the compressed data. Until it arrives, the dialer neither
// accepts nor sends interest or messages, because the address may come from forged gossip.
//
// A proof is valid once, in one direction, between these two servers. With TLS it is bound to the connection.
// Without TLS, if only gossip supplied the address, it is bound to that address, which the listener checks.
// So a relay cannot use it. An HMAC lets its receiver guess the password offline. The dialer therefore goes
// first: anyone can dial, but few are dialed.
//
// A nats-server needs the password itself, and so does a shoal node that has only its hash. They get it only
// at a configured address. A nats-server also gets it at an address that an authenticated peer has announced.

// challenge is one side's state in the exchange of proofs. It belongs to the reader.
type challenge struct {
	word     string // the word of a stream; empty for a route
	nonce    string // the listener's nonce
	dialerID string // the ID in the dialer's proof, or empty
	response string // the proof that the listener has yet to send
	expected []byte // the proof that the dialer waits for, or nil
	proven   bool   // the peer knows the password
}

// newNonce returns 128 random bits in hex.
func newNonce() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// proofs returns the proofs of the dialer and the listener. binding ties them to a TLS connection or an
// address.
func proofs(key []byte, listenerNonce, dialerNonce, listenerID, dialerID, cluster, binding string) (dialer, listener []byte) {
	of := func(what string) []byte {
		parts := []string{what, listenerNonce, dialerNonce, listenerID, dialerID, cluster}
		if binding != "" {
			parts = append(parts, binding)
		}
		return mac(key, parts...)
	}
	return of("dial"), of("accept")
}

// isHashed reports whether the password is a hash, from which no proof can be made.
func (o *ClusterOptions) isHashed() bool { return auth.IsHash(o.Password) }

// challenge creates the listener's nonce. It returns "" if this server has no password in clear.
func (r *route) challenge() string {
	if r.mesh.ownKey() != nil {
		r.proof.nonce = newNonce()
	}
	return r.proof.nonce
}

// authenticate checks the dialer's credentials. Failures count against its address, as they do for clients.
func (r *route) authenticate(o *wire.ConnectOptions) error {
	attempt := r.mesh.logins.Attempt(r.IP(), auth.Credentials{User: o.User, Password: o.Pass})
	r.suspect = attempt.IsSuspect
	cost := auth.CostFree
	if o.ShoalProof == "" && r.mesh.options().Cluster.isHashed() {
		cost = auth.CostHash
	}
	var hold time.Duration
	var err error
	if stop := r.Rest(func() { hold, err = attempt.Try(cost, func() error { return r.checkCredentials(o) }) }); stop != nil {
		return stop
	}
	if err != nil {
		return refusedLogin(err, hold)
	}
	return nil
}

// checkCredentials checks the dialer's certificate, and its password or proof.
func (r *route) checkCredentials(o *wire.ConnectOptions) error {
	own := &r.mesh.options().Cluster
	p, key := &r.proof, r.mesh.ownKey()
	byCertificate := own.authenticatesByCertificate()
	if byCertificate && !own.acceptsCertificate(r.Certificate()) {
		return errors.New("its certificate neither names the user of --cluster nor a host of routes or join, as the TLS options require")
	}
	switch {
	case !own.requiresPassword(), byCertificate && o.ShoalProof == "":
		return nil
	case o.ShoalProof == "":
		want := auth.Simple{User: own.User, Password: own.Password}
		err := want.Authenticate(auth.Credentials{User: o.User, Password: o.Pass, Suspect: r.suspect})
		p.proven = err == nil
		return err
	case p.nonce == "" || key == nil: // a reload may have removed the key
		return errors.New("it sent a proof, but this server has no password or only its hash")
	}
	binding, err := tlsBinding(r.TLS())
	if err == nil && o.ShoalDialled != "" {
		binding, err = r.addressBinding(o.ShoalDialled)
	}
	if err != nil {
		return err
	}
	dialer, listener := proofs(keyFor(p.word, key), p.nonce, o.ShoalNonce, r.mesh.id, o.Name, o.Cluster, binding)
	if o.Name == "" || o.Name == r.mesh.id || !equalMAC(o.ShoalProof, dialer) {
		return errors.New("it does not know the password of the cluster here" + compareClusters)
	}
	p.dialerID, p.response, p.proven = o.Name, hex.EncodeToString(listener), true
	return nil
}

// addressBindingProto is the first [wire.ShoalInfo.Proto] that can bind a proof to the dialed address.
const addressBindingProto = 4

const addressBindingPrefix = "dialled "

// addressBinding returns the binding for the address that the peer dialed. It fails if the address is not
// this server's, because then a relay is forwarding the proofs.
func (r *route) addressBinding(dialed string) (string, error) {
	if dialed != r.mesh.members.route && dialed != r.LocalAddr() {
		return "", fmt.Errorf("it dialed %s, which is not an address of this server: a relay may be intercepting the route; "+
			"if that address is right, set --cluster_advertise to it", dialed)
	}
	return addressBindingPrefix + dialed, nil
}

// refusedLogin returns the ending for a failed login, delayed by hold. If the server was too busy to check
// the login, it sends no error, so that the peer retries.
func refusedLogin(err error, hold time.Duration) *transport.Ending {
	refused := &transport.Ending{Reason: transport.ReasonAuthFailure, Err: err, Delay: hold}
	if !errors.Is(err, auth.ErrBusy) {
		refused.Text = wire.TextAuthorization
	}
	return refused
}

// compareClusters is a hint for the operator.
const compareClusters = "; compare --cluster and --cluster_pass_file on both servers, or make a new invitation"

// verify checks the listener's proof in its second INFO.
func (r *route) verify(info *wire.ServerInfo) error {
	want := r.proof.expected
	if want == nil {
		return nil
	}
	if info.Shoal == nil || !equalMAC(info.Shoal.Proof, want) {
		return &transport.Ending{Reason: transport.ReasonAuthFailure,
			Err: fmt.Errorf("%q at %s has not proved that it knows the password of the cluster", displayName(info), r.RemoteAddr())}
	}
	r.proof.expected, r.proof.proven = nil, true
	return nil
}

// keyFor binds a key to the word of a stream, so that a proof is valid neither for another word nor for a route.
func keyFor(word string, key []byte) []byte {
	if word == "" {
		return key
	}
	return mac(key, "stream", word)
}
