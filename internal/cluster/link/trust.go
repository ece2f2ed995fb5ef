package link

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"

	"gopush/internal/wire/resp"
)

// CheckTrust returns an error if this node has no working link because secrets differ or
// certificates are not trusted. There are two exceptions:
//
//   - If this node has had a link before, a single peer with a different secret or an untrusted
//     certificate is not an error, because that peer has probably just started with wrong settings.
//   - Refusals by nodes that own no keys are ignored, because those nodes are outside the cluster
//     themselves.
func (ls *Links) CheckTrust() error {
	var lastErr error
	distrusting := 0 // peers whose secret differs, or with which a certificate is not trusted
	for _, l := range ls.All() {
		if l.Up() {
			return nil
		}
		err := l.Err()
		if e, ok := errors.AsType[*refusedError](err); ok && !e.joined {
			continue
		}
		if errors.Is(err, errSecret) || errors.Is(err, errUntrusted) {
			lastErr = fmt.Errorf("not linked with node %s: %w", l.name, err)
			distrusting++
		}
	}
	if distrusting == 1 && ls.everLinked.Load() {
		return nil
	}
	return lastErr
}

// Expired reports whether the link is down because a certificate has expired or is not yet valid.
// Unlike an untrusted certificate, this is no sign that the peer belongs to another cluster,
// because the certificates of a cluster's nodes usually expire together.
func (l *Link) Expired() bool { return HasExpired(l.Err()) }

// HasExpired reports whether err means that a certificate has expired or is not yet valid.
func HasExpired(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired
}

// ProbeSelf connects to addr, where a node with this node's name is expected, and reports whether
// the process that answers is this process. It returns an error if no node with this name completes
// a handshake there.
func (ls *Links) ProbeSelf(ctx context.Context, addr string) (isSelf bool, err error) {
	self := ls.cfg.Self()
	h, err := ls.probe(ctx, addr, self.Name)
	return h.Instance == self.Instance, err
}

// probe returns the Hello of the node at addr, which must have the given name. It closes the
// connection after the handshake.
func (ls *Links) probe(ctx context.Context, addr, name string) (h wireHello, err error) {
	for _, secret := range ls.secrets.candidates(name) {
		h, err = ls.probeWith(ctx, addr, name, secret)
		if !errors.Is(err, errSecret) {
			break
		}
	}
	return h, err
}

func (ls *Links) probeWith(ctx context.Context, addr, name string, secret []byte) (wireHello, error) {
	conn, err := ls.dial(ctx, addr)
	if err != nil {
		return wireHello{}, err
	}
	defer conn.Close()
	in := input{conn: conn, parse: resp.ParsePush, limits: handshakeLimits(), beat: ls.cfg.Beat, isProbe: true}
	return ls.dialHandshake(ctx, &in, name, secret)
}

// isSelf reports whether peer is this very process, which has dialled itself in ProbeSelf.
func (ls *Links) isSelf(peer Hello) bool {
	self := ls.cfg.Self()
	return peer.Name == self.Name && peer.Instance == self.Instance
}
