package link

import (
	"crypto/hmac"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// A cluster's secret is changed one node at a time, in two steps, while the links stay up:
//
//   - Every node gets the new secret and still accepts the old one. New links use a secret that
//     both ends know.
//   - Every node drops the old secret. If a link was established with the old secret, the peer must
//     then prove that it knows the new secret.

// secrets holds the secrets with which nodes prove that they belong to the cluster.
type secrets struct {
	mu       sync.Mutex
	accepted [][]byte          // the current secret first; if empty, every link is refused
	worked   map[string][]byte // the last secret that worked, by peer name
}

// set replaces the secrets. Empty ones are left out.
func (s *secrets) set(current, old []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepted = nil
	for _, secret := range [][]byte{current, old} {
		if len(secret) > 0 {
			s.accepted = append(s.accepted, secret)
		}
	}
	if s.worked == nil {
		s.worked = map[string][]byte{}
	}
}

func (s *secrets) all() [][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.accepted
}

func (s *secrets) has(secret []byte) bool {
	return slices.ContainsFunc(s.all(), func(known []byte) bool { return hmac.Equal(known, secret) })
}

// toTry returns the secrets to try with a peer, in order. The first is the one that the peer
// accepted last.
func (s *secrets) toTry(peer string) [][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.accepted) == 2 && hmac.Equal(s.accepted[1], s.worked[peer]) {
		return [][]byte{s.accepted[1], s.accepted[0]}
	}
	if len(s.accepted) == 0 {
		return [][]byte{nil} // dial anyway, so that the peer's refusal explains the problem
	}
	return s.accepted
}

// remember records that peer knows secret. If secret is nil, the current secret is tried first.
func (s *secrets) remember(peer string, secret []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.worked[peer] = secret
}

// SetSecrets changes Config.Secret and Config.Old while links stay up. If a link was established
// with a secret that is no longer accepted, the peer must prove that it knows an accepted one, or
// the link ends. A peer of the previous version cannot do that, so its link is re-established.
func (ls *Links) SetSecrets(secret, old []byte) {
	ls.secrets.set(secret, old)
	for _, l := range ls.All() {
		if d := l.current.Load(); d != nil {
			d.renew()
		}
	}
	ls.eachAccepted(func(a *accepted) { a.renew() })
}

// bond is the authentication state of a connection.
type bond struct {
	dials, accepts party // set by the handshake, never changed

	mu     sync.Mutex
	secret []byte // the secret that both ends know
	due    []byte // nonce of the proof requested from the peer; nil if none is pending
}

func (b *bond) known() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.secret
}

// ask creates and returns a nonce with which the peer must prove its secret again, and records that
// this proof is pending.
func (b *bond) ask() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.due = newNonce()
	return b.due
}

// owes reports whether the proof for nonce is still pending.
func (b *bond) owes(nonce []byte) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.due != nil && hmac.Equal(b.due, nonce)
}

// These strings identify the sender's role in the MAC when a secret is proved again on an
// established link.
const (
	renewsDialling  = "dials, renewed"
	renewsAccepting = "accepts, renewed"
)

// prove returns one MAC of the peer's nonce for each of the given secrets.
func (b *bond) prove(role string, secrets [][]byte, nonce []byte) (macs []string) {
	for _, secret := range secrets {
		macs = append(macs, string(mac(secret, role, b.dials, b.accepts, nonce)))
	}
	return macs
}

// check reports whether one of the peer's MACs was computed with one of the given secrets. If so,
// that secret becomes the secret of the link. check also returns true if no proof is pending.
func (b *bond) check(role string, secrets, macs [][]byte) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, secret := range secrets {
		want := mac(secret, role, b.dials, b.accepts, b.due)
		if b.due != nil && slices.ContainsFunc(macs, func(got []byte) bool { return hmac.Equal(got, want) }) {
			b.secret, b.due = secret, nil
			return true
		}
	}
	return b.due == nil
}

var errNotRenewed = fmt.Errorf("%w: the old one is not accepted any more, and the other node has not proved the new one: %s", errSecret, secretHint)

// errRenewing ends the link to a node that can prove another secret only in a new handshake.
var errRenewing = errors.New("the secret of the cluster has changed")

// renew asks the peer for a new proof if the link's secret is no longer accepted.
func (d *dialled) renew() {
	ls := d.link.links
	if ls.secrets.has(d.in.bond.known()) {
		return
	}
	if h, _ := d.link.Hello(); !h.knows(canRenew) {
		d.closeAnswered(errRenewing)
		return
	}
	nonce := d.in.bond.ask()
	d.tell("RENEW", []string{string(nonce)})
	time.AfterFunc(missedBeats*ls.cfg.Beat, func() {
		if d.in.bond.owes(nonce) {
			d.close(errNotRenewed)
		}
	})
}

// renew is like dialled.renew, for the accepting end.
func (a *accepted) renew() {
	if a.links.secrets.has(a.in.bond.known()) {
		return
	}
	if !a.peer.knows(canRenew) {
		a.end(errRenewing)
		return
	}
	nonce := a.in.bond.ask()
	a.queue.send(push, "renew", string(nonce))
	time.AfterFunc(missedBeats*a.links.cfg.Beat, func() {
		if a.in.bond.owes(nonce) {
			a.end(errNotRenewed)
		}
	})
}

func (a *accepted) end(err error) {
	a.why.set(err)
	a.in.conn.Close()
}

// asksProof handles the peer's request for a new proof, which the peer sends when it no longer
// accepts the link's secret. It replies with a MAC for each secret that this node knows.
func (d *dialled) asksProof(nonce []byte) {
	ls := d.link.links
	ls.secrets.remember(d.link.name, nil)
	d.tell("RENEWED", d.in.bond.prove(renewsDialling, ls.secrets.all(), nonce))
}

// asksProof is like dialled.asksProof, for the accepting end.
func (a *accepted) asksProof(nonce string) {
	a.links.secrets.remember(a.peer.Name, nil)
	a.queue.send(push, append([]string{"renewed"}, a.in.bond.prove(renewsAccepting, a.links.secrets.all(), []byte(nonce))...)...)
}

// renewed checks the peer's proof, and closes the link if it is invalid.
func (d *dialled) renewed(macs [][]byte) {
	if !d.in.bond.check(renewsAccepting, d.link.links.secrets.all(), macs) {
		d.close(errNotRenewed)
	}
}

// renewed is like dialled.renewed, for the accepting end.
func (a *accepted) renewed(macs []string) {
	if !a.in.bond.check(renewsDialling, a.links.secrets.all(), wordBytes(macs)) {
		a.end(errNotRenewed)
	}
}

func wordBytes(words []string) [][]byte {
	all := make([][]byte, len(words))
	for i, w := range words {
		all[i] = []byte(w)
	}
	return all
}
