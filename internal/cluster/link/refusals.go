package link

import (
	"maps"
	"net"
	"strings"
	"sync"
	"time"
)

const (
	refusalLogInterval = 10 * time.Minute // interval at which a repeated refusal is logged
	// maxRefused limits the number of refused peers that are remembered. Refusals of further peers
	// are counted but not logged.
	maxRefused = 256
)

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
		peer.text = strings.TrimSuffix(strings.TrimSuffix(err.Error(), noKeysSuffix), excludedSuffix)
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
