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

// credentials adds a proof or the password to o. It returns an error if the dialed server cannot be trusted.
func (l *login) credentials(o *wire.ConnectOptions, info *wire.ServerInfo) error {
	own, a := &l.mesh.options().Cluster, l.attempt
	user, password := own.User, own.Password
	given := a.url != nil && a.url.User != nil
	if given {
		user = a.url.User.Username()
		password, _ = a.url.User.Password()
	}
	// As in nats-server, the announcement by a peer counts, not only the server's own INFO.
	foreign := a.foreign && !isShoal(info)
	switch {
	case !a.configured && !foreign && !l.belongsByCertificate():
		return l.distrust(info, "has a certificate that would be refused here")
	case !info.AuthRequired && own.requiresPassword() && (isShoal(info) || !a.configured && !foreign):
		// The server accepts anyone, so it belongs to another cluster or is an impostor.
		return &transport.Ending{Reason: transport.ReasonAuthFailure, Err: fmt.Errorf("%q at %s asks for no password, and this server has one%s",
			displayName(info), l.addr, compareClusters)}
	case !info.AuthRequired && (isShoal(info) || !given && !foreign), user == "" && password == "":
		return nil
	case !given && own.isHashed():
		return l.distrust(info, "asks for the password, of which this node has only a hash; its --cluster needs it in clear")
	case isShoal(info) && info.Shoal.Nonce != "":
		nonce := newNonce()
		binding, err := tlsBinding(l.tls)
		if err != nil {
			return refusedLogin(err, 0)
		}
		if binding == "" && !a.configured && !a.vouched {
			if info.Shoal.Proto < addressBindingProto {
				return l.distrust(info, "is an older version that cannot prove its identity at an address known only from gossip")
			}
			o.ShoalDialled, binding = a.addr, addressBindingPrefix+a.addr
		}
		key := keyFor(l.word, l.mesh.keyCache.key(user, password))
		dialer, listener := proofs(key, info.Shoal.Nonce, nonce, info.ID, l.mesh.id, o.Cluster, binding)
		o.ShoalNonce, o.ShoalProof = nonce, hex.EncodeToString(dialer)
		l.expected = listener
		return nil
	case a.configured, foreign, l.word != "" && password == "":
		o.User, o.Pass = user, password
		return nil
	case isShoal(info):
		return l.distrust(info, "offers no proof that it knows the password; its --cluster needs it in clear")
	}
	return l.distrust(info, "asks for the password, but is not a shoal node, and is known only from gossip")
}

// distrust returns the error for a dialed server that gets no credentials.
func (l *login) distrust(info *wire.ServerInfo, why string) error {
	if l.word != "" {
		return fmt.Errorf("the server at %s %s", l.addr, why)
	}
	return &transport.Ending{Reason: transport.ReasonAuthFailure,
		Err: fmt.Errorf("%q at %s %s, so it is refused unless it is listed in --routes", displayName(info), l.addr, why)}
}

// belongsByCertificate applies the certificate rules for dialers to a dialed server, because forged gossip
// may have supplied its address.
func (l *login) belongsByCertificate() bool {
	own := &l.mesh.options().Cluster
	if !own.authenticatesByCertificate() || own.TLS.Config().InsecureSkipVerify {
		return true
	}
	state := l.tls
	return state != nil && len(state.PeerCertificates) > 0 && own.acceptsCertificate(state.PeerCertificates[0])
}
