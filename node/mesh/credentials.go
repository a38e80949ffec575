package mesh

import (
	"crypto/tls"
	"encoding/hex"
	"fmt"

	"shoal/node/transport"
	"shoal/wire"
)

// login is the dialer's side of the authentication of a route or a stream.
type login struct {
	mesh    *Mesh
	attempt *attempt
	addr    string               // the remote address
	tls     *tls.ConnectionState // nil without TLS
	word    string               // empty for a route

	expected []byte // the proof that the listener must send, or nil; set by credentials
}

// credentials puts into the CONNECT for a server that was dialled what is to convince it, or says why
// there should be none.
func (l *login) credentials(o *wire.ConnectOptions, info *wire.ServerInfo) error {
	own, a := &l.mesh.options().Cluster, l.attempt
	user, password := own.User, own.Password
	given := a.url != nil && a.url.User != nil
	if given {
		user = a.url.User.Username()
		password, _ = a.url.User.Password()
	}
	// As between nats-servers, what a peer has said of such a server counts, not only what it says itself.
	foreign := a.foreign && !isShoal(info)
	switch {
	case !a.configured && !foreign && !l.belongsByCertificate():
		return l.distrust(info, "has a certificate by which it would be refused here")
	case !info.AuthRequired && own.wantsPassword() && (isShoal(info) || !a.configured && !foreign):
		// It takes everybody, so it is none of this cluster, or somebody in the place of one.
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Err: fmt.Errorf("%q at %s asks for no password, and this server has one%s",
			nameIn(info), l.addr, compareClusters)}
	case !info.AuthRequired && (isShoal(info) || !given && !foreign), user == "" && password == "":
		return nil
	case !given && own.hashed():
		return l.distrust(info, "asks for the password, of which this node has only a hash; its --cluster needs it in clear")
	case isShoal(info) && info.Shoal.Nonce != "":
		nonce := newNonce()
		binding, err := tlsBinding(l.tls)
		if err != nil {
			return refusedLogin(err, 0)
		}
		if binding == "" && !a.configured && !a.vouched {
			if info.Shoal.Proto < wayProto {
				return l.distrust(info, "is an older version that cannot prove who it is at an address that only gossip has told of")
			}
			o.ShoalDialled, binding = a.addr, dialledText+a.addr
		}
		key := keyFor(l.word, l.mesh.secrets.key(user, password))
		dials, accepts := proofs(key, info.Shoal.Nonce, nonce, info.ID, l.mesh.id, o.Cluster, binding)
		o.ShoalNonce, o.ShoalProof = nonce, hex.EncodeToString(dials)
		l.expected = accepts
		return nil
	case l.word != "" && password != "":
		return l.distrust(info, "offers no proof that it knows the password; its --cluster needs it in clear")
	case a.configured, foreign, l.word != "":
		o.User, o.Pass = user, password
		return nil
	case isShoal(info):
		return l.distrust(info, "offers no proof that it knows the password; its --cluster needs it in clear")
	}
	return l.distrust(info, "asks for the password, but is no shoal node, and only gossip has told of it")
}

// distrust returns why the node does not introduce itself to a server that was dialled.
func (l *login) distrust(info *wire.ServerInfo, why string) error {
	if l.word != "" {
		return fmt.Errorf("the server at %s %s", l.addr, why)
	}
	return &transport.Ending{Reason: transport.ReasonAuthFailure,
		Err: fmt.Errorf("%q at %s %s, so it is no peer unless it is named in --routes", nameIn(info), l.addr, why)}
}

// belongsByCertificate reports whether a server that was dialled may belong to the cluster as far as its
// certificate says: if that decides who may connect, it decides as well who may be led here by gossip.
func (l *login) belongsByCertificate() bool {
	own := &l.mesh.options().Cluster
	if !own.certificateDecides() || own.TLS.Config().InsecureSkipVerify {
		return true
	}
	state := l.tls
	return state != nil && len(state.PeerCertificates) > 0 && own.recognize(state.PeerCertificates[0])
}
