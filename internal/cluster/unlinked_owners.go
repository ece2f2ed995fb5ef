package cluster

import (
	"context"
	"slices"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/channel"
)

// Two nodes may lose their link while both still reach the store. Neither is at fault, so both keep
// their clients. Each then misses the messages that the other stores, and reads them from the store
// instead.
//
// In three cases, this node cannot tell which keys have messages that it has missed, and compares all
// its channels with the store:
//
//   - It has lost its lease, for example because it was frozen.
//   - It has lost the registry together with a link.
//   - A former owner may have crashed before it could report its messages (former_owners.go).
//
// In the first two, other nodes may have owned its keys for a while without any change of its own
// ring, and they report only their recent messages.

const unlinkedPollInterval = time.Second // the pause between two passes over the keys

// unlinkedOwners finds the running nodes to which this node has no link.
type unlinkedOwners struct {
	topology  *topology
	processes Processes // may be nil
	former    formerOwners
}

// poll reads the new messages of the keys that may belong to an unlinked node, until ctx ends.
//
// In the three cases above, it compares all channels instead. That comparison stays due until it has
// succeeded, and is postponed while this process has no lease.
func (u *unlinkedOwners) poll(ctx context.Context, hub *channel.Hub) {
	if u.processes == nil {
		return
	}

	// Errors are not logged here, because the store reports its own failures.
	lastPoll, mustCompareAll := time.Now(), false
	for sleep.For(ctx, unlinkedPollInterval) == nil {
		now := time.Now()
		u.watchNeverLinked()
		mayLackReport := u.former.review(u.processes, now)
		hasLostRegistryAndLink := u.topology.Healthy() != nil && len(u.names()) > 0
		hasLostLease := !u.processes.IsHeldSince(lastPoll)
		if mayLackReport || hasLostRegistryAndLink || hasLostLease {
			mustCompareAll = true
		}
		lastPoll = now

		mayServe := u.processes.Err() == nil
		if mustCompareAll && mayServe {
			err := hub.ResyncAll(ctx)
			// Messages may be missed until the registry or the link is back, so one more pass follows.
			mustCompareAll = hasLostRegistryAndLink || err != nil
		} else {
			_ = hub.ResyncChanged(ctx, u.keys(hub))
		}
	}
}

// names returns the names of the peers that still write to the store, but whose links fail.
func (u *unlinkedOwners) names() (names []string) {
	for _, p := range u.processes.Active() {
		if l := u.topology.links.To(p.Name); l != nil && l.HasFailed() {
			names = append(names, p.Name)
		}
	}
	return names
}

// watchNeverLinked tells u.former of the running processes that this node has failed to link with
// from the start.
func (u *unlinkedOwners) watchNeverLinked() {
	for _, p := range u.processes.Active() {
		l := u.topology.links.To(p.Name)
		if l == nil || !l.HasFailed() {
			continue
		}
		if last, _ := l.Hello(); last.Instance != p.Instance {
			// The link has never had a Hello from this process.
			u.former.noteNeverLinked(p.Instance)
		}
	}
}

// keys returns the keys with listeners that an unlinked node may own. With a static
// list, an unlinked node has a ring of its own, and may own any key.
func (u *unlinkedOwners) keys(hub *channel.Hub) []string {
	names, v := u.names(), u.topology.view.Load()
	if len(names) == 0 {
		return nil
	}
	keys := hub.KeysWithListeners()
	if u.topology.list.isUsed() {
		return keys
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !slices.Contains(names, v.owner(key)) })
}
