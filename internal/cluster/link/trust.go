package link

import (
	"crypto/x509"
	"errors"
	"fmt"
)

// A link that is down remembers why (Link.Err). If the peer has refused it, that is a
// mismatchError, whose field "peer" is the peer's standing: it owns keys, owns none, or is excluded
// because nodes that own keys refuse it. The standing tells this node whether a running cluster
// keeps it out, or only another outsider.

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
		if e, ok := errors.AsType[*mismatchError](err); ok && e.peer != ownsKeys {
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

// Refused returns an error if the link is down because the two nodes cannot be in the same cluster,
// and reports whether the peer owns keys. The error is nil if the link is up or the peer is merely
// unreachable.
func (l *Link) Refused() (reason error, joined bool) {
	err := l.Err()
	if e, ok := errors.AsType[*mismatchError](err); ok {
		return err, e.peer == ownsKeys
	}
	// These refusals do not say whether the peer owns keys.
	for _, target := range []error{errSecret, errVersion, errUntrusted, ErrDiffers} {
		if errors.Is(err, target) {
			return err, false
		}
	}
	return nil, false
}

// RefusedByExcludedNode reports whether the link was refused by a node that cannot join the cluster
// itself, because nodes that own keys refuse it.
func (l *Link) RefusedByExcludedNode() bool {
	e, ok := errors.AsType[*mismatchError](l.Err())
	return ok && e.peer == isExcluded
}

// Untrusted reports whether the link is down because one end does not trust the other's
// certificate.
func (l *Link) Untrusted() bool { return errors.Is(l.Err(), errUntrusted) }

// Expired reports whether the link is down because a certificate has expired or is not yet valid.
// Unlike an untrusted certificate, this is no sign that the peer belongs to another cluster,
// because the certificates of a cluster's nodes usually expire together.
func (l *Link) Expired() bool { return HasExpired(l.Err()) }

// HasExpired reports whether err means that a certificate has expired or is not yet valid.
func HasExpired(err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired
}
