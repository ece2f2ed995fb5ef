package link

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

const (
	refusalLogInterval = 10 * time.Minute // interval at which a repeated refusal is logged
	// maxRefused limits the number of refused peers that are remembered. Refusals of further peers
	// are counted but not logged.
	maxRefused = 256
)

// rejectPeer sends a refused peer the reason, and counts the refusal. It also logs the refusal,
// unless it has recently logged the same one, or the peer succeeds with its other secret.
func (ls *Links) rejectPeer(ctx context.Context, in *input, err error) {
	if ctx.Err() != nil {
		return
	}
	from, now := in.conn.RemoteAddr(), time.Now()
	peer := newRefusedPeer(from, err)
	ls.Stats.Refused[peer.reason].Add(1)
	isNew := ls.refusals.shouldLog(peer, now)
	in.sendRefusal(err)
	if !isNew {
		return
	}

	if name := nameWithWrongSecret(err); name != "" && ls.awaitLinkFrom(ctx, name, now) {
		ls.refusals.forget(peer) // Its other secret has worked, so there is nothing to log.
		return
	}
	ls.logRefusal(from, peer.reason, err)
}

// nameWithWrongSecret returns the name of the node that err refuses because of its secret, or ""
// for any other error.
func nameWithWrongSecret(err error) string {
	if r, ok := errors.AsType[*refusalError](err); ok {
		return r.peer
	}
	return ""
}

func (ls *Links) logRefusal(from net.Addr, reason RefusalReason, err error) {
	attrs := []any{"from", from, "err", err}
	if reason != BadHandshake && ls.isServingAlone() {
		attrs = append(attrs, "fix", "correct what differs; if this node is wrong, stop it: the others take over 10 s later")
	}
	ls.cfg.Log.Warn("link refused; further refusals for this address are counted but not logged", attrs...)
}

// isServingAlone reports whether this node owns keys and has no working link. A node that is
// already serving refuses every node whose settings differ. So if this node's own settings are
// wrong, it keeps the correctly configured nodes out of the cluster.
func (ls *Links) isServingAlone() bool {
	return ls.cfg.Self().Joined && !slices.ContainsFunc(ls.All(), (*Link).Up)
}

// awaitLinkFrom waits for one heartbeat interval, and then reports whether the named node
// has established a link since the time "refused", when this node rejected its secret. While the
// cluster's secret is being changed, a node knows two secrets and tries both, so a refusal that is
// followed by a link is normal.
func (ls *Links) awaitLinkFrom(ctx context.Context, name string, refused time.Time) bool {
	sleep.For(ctx, ls.cfg.Beat)

	isLinked := false
	ls.eachAccepted(func(a *acceptedConn) {
		if a.peer.Name == name && a.upSince.After(refused) {
			isLinked = true
		}
	})
	return isLinked
}

// refusalLog remembers recently refused peers in order to limit logging. A node with a wrong secret
// retries every second, and any program that reaches the listener could do the same.
type refusalLog struct {
	mu     sync.Mutex
	logged map[refusedPeer]time.Time
}

// refusedPeer identifies a host and the reason why it was refused.
type refusedPeer struct {
	host   string
	reason RefusalReason
	// text is the error text that names the settings in which the two nodes differ. It is set only
	// if the peer has proved that it knows the cluster's secret.
	text string
}

// forget removes peer, so that its next refusal is logged.
func (r *refusalLog) forget(peer refusedPeer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.logged, peer)
}

// newRefusedPeer returns the map key under which refusalLog remembers that a connection from the
// given address was refused with err.
func newRefusedPeer(from net.Addr, err error) refusedPeer {
	host, _, _ := net.SplitHostPort(from.String())
	peer := refusedPeer{host: host, reason: refusalReason(err)}
	if peer.reason == SettingsDiffer {
		// The suffix describes this node. When it changes, the refusal is still the same.
		peer.text = strings.TrimSuffix(err.Error(), noKeysSuffix)
		peer.text = strings.TrimSuffix(peer.text, excludedSuffix)
	}
	return peer
}

// shouldLog records a refusal of peer and reports whether it should be logged.
func (r *refusalLog) shouldLog(peer refusedPeer, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.logged, func(_ refusedPeer, at time.Time) bool { return now.Sub(at) >= refusalLogInterval })
	if _, known := r.logged[peer]; known || len(r.logged) >= maxRefused {
		return false
	}
	r.logged[peer] = now
	return true
}
