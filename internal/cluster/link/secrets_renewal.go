package link

import (
	"crypto/hmac"
	"fmt"
	"slices"
	"sync"
	"time"
)

// When a node drops the secret with which a link was established, the peer must prove that it knows
// another one. Either end can ask for that:
//
//	requestProof ── RENEW NONCE ──> sendProof ── RENEWED MAC… ──> checkProof
//
// The link is closed if no MAC is valid, or if none arrives within maxMissedBeats heartbeat
// intervals.

var errNotRenewed = fmt.Errorf("%w: the old secret is no longer accepted, and the other node has not authenticated with the new secret: %s", errSecret, secretHint)

// authState is the authentication state of a connection.
type authState struct {
	parties parties // set by the handshake, never changed

	mu           sync.Mutex
	secret       []byte // the secret that both ends know
	pendingNonce []byte // nonce of the proof requested from the peer; nil if none is pending
}

func (s *authState) currentSecret() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.secret
}

// isPending reports whether the peer has yet to answer the given nonce.
func (s *authState) isPending(nonce []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pendingNonce != nil && hmac.Equal(s.pendingNonce, nonce)
}

// requestProof asks the peer for a proof, unless the link's secret is still accepted.
func (d *dialledConn) requestProof() {
	if !d.hasAcceptedSecret() {
		d.send("RENEW", []string{d.beginRenewal()})
	}
}

// requestProof is like dialledConn.requestProof, for the accepting end.
func (a *acceptedConn) requestProof() {
	if !a.hasAcceptedSecret() {
		a.queue.send(pushFrame, "renew", a.beginRenewal())
	}
}

func (e *endpoint) hasAcceptedSecret() bool { return e.links.secrets.has(e.auth.currentSecret()) }

// beginRenewal returns a new nonce for the peer, and closes the link if the proof for it does not
// arrive in time.
func (e *endpoint) beginRenewal() string {
	nonce := newNonce()
	e.auth.mu.Lock()
	defer e.auth.mu.Unlock()
	e.auth.pendingNonce = nonce
	time.AfterFunc(maxMissedBeats*e.links.cfg.Beat, func() {
		if e.auth.isPending(nonce) {
			e.close(errNotRenewed)
		}
	})
	return string(nonce)
}

// sendProof answers the peer's request for a proof.
func (d *dialledConn) sendProof(nonce string) {
	d.links.secrets.forget(d.link.name) // The secret that worked last no longer does.
	d.send("RENEWED", d.prove(roleDiallerRenewal, nonce))
}

// sendProof is like dialledConn.sendProof, for the accepting end.
func (a *acceptedConn) sendProof(nonce string) {
	a.links.secrets.forget(a.peer.Name)
	macs := a.prove(roleAcceptorRenewal, nonce)
	a.queue.send(pushFrame, append([]string{"renewed"}, macs...)...)
}

// prove returns one MAC of the peer's nonce for each secret that this node knows.
func (e *endpoint) prove(sender role, nonce string) (macs []string) {
	for _, secret := range e.links.secrets.all() {
		macs = append(macs, string(e.auth.parties.mac(secret, sender, []byte(nonce))))
	}
	return macs
}

// checkProof handles the peer's MACs, and closes the link if none of them is valid.
func (e *endpoint) checkProof(sender role, macs []string) {
	if err := e.auth.endRenewal(sender, e.links.secrets.all(), macs); err != nil {
		e.close(err)
	}
}

// endRenewal finds the secret with which the peer has computed one of its MACs, and makes it the
// secret of the link. It returns errNotRenewed if that is none of the given secrets.
func (s *authState) endRenewal(sender role, secrets [][]byte, macs []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pendingNonce == nil {
		return nil // This node waits for no proof.
	}

	for _, secret := range secrets {
		want := s.parties.mac(secret, sender, s.pendingNonce)
		if slices.ContainsFunc(macs, func(got string) bool { return hmac.Equal([]byte(got), want) }) {
			s.secret = secret
			s.pendingNonce = nil
			return nil
		}
	}
	return errNotRenewed
}
