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
// Usually, only the keys of the unlinked nodes need to be read. In these cases any key may have
// missed messages, so this node makes a full comparison of its channels with the store:
//
//   - A node with an outdated ring may have stored messages for keys that had moved, and crashed
//     before it could report them to the new owners. formerOwners raises an alarm for that.
//   - This node has been without its lease, for example because it was frozen.
//   - This node has lost both the registry and a link.
//
// In the last two cases, other nodes may have owned this node's keys for a while without any change
// of its own ring, and they report only their recent messages.

const unlinkedPollInterval = time.Second // the pause between two passes over the keys

// unlinkedOwners reads the messages of the running nodes to which this node has no link.
type unlinkedOwners struct {
	topology  *topology
	processes Processes // may be nil
	former    formerOwners

	// Only the goroutine of poll uses these fields.
	lastPass            time.Time
	isFullComparisonDue bool // stays set until a comparison has succeeded after its cause has ended
}

// poll reads the messages that this node may have missed, until ctx ends.
func (u *unlinkedOwners) poll(ctx context.Context, hub *channel.Hub) {
	if u.processes == nil {
		return
	}
	u.lastPass = time.Now()
	for sleep.For(ctx, unlinkedPollInterval) == nil {
		u.makePass(ctx, hub)
	}
}

// makePass is one pass of poll. It logs no errors, because the store reports its own failures.
func (u *unlinkedOwners) makePass(ctx context.Context, hub *channel.Hub) {
	now := time.Now()

	// Has a process stopped that may have owed this node a report?
	u.watchNeverLinked()
	u.former.observe(u.processes, now)
	mayLackReport := u.former.takeAlarm()

	// These are the three cases at the top of this file.
	hasLostRegistryAndLink := u.topology.Healthy() != nil && len(u.unlinkedNames()) > 0
	hasLostLease := !u.processes.IsHeldSince(u.lastPass)
	if mayLackReport || hasLostRegistryAndLink || hasLostLease {
		u.isFullComparisonDue = true
	}
	u.lastPass = now

	hasLease := u.processes.Err() == nil // A full comparison waits until the lease is back.
	if u.isFullComparisonDue && hasLease {
		err := hub.ResyncAll(ctx)
		// Messages may be missed until the registry or the link is back, so another comparison
		// follows.
		u.isFullComparisonDue = err != nil || hasLostRegistryAndLink
		return
	}
	_ = hub.ResyncChanged(ctx, u.keysOfUnlinked(hub))
}

// unlinkedNames returns the names of the peers that still write to the store, but whose links fail.
func (u *unlinkedOwners) unlinkedNames() (names []string) {
	for _, p := range u.processes.Active() {
		if l := u.topology.links.To(p.Name); l != nil && l.HasFailed() {
			names = append(names, p.Name)
		}
	}
	return names
}

// watchNeverLinked tells u.former of the running processes that this node has failed to link with
// from the start. Such a process may use an outdated ring, and cannot report its messages. No link
// to it breaks, so u.former would not learn of it otherwise.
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

// keysOfUnlinked returns the keys with listeners that an unlinked node may own. With a static list,
// an unlinked node has a ring of its own, and may own any key.
func (u *unlinkedOwners) keysOfUnlinked(hub *channel.Hub) []string {
	names, v := u.unlinkedNames(), u.topology.view.Load()
	if len(names) == 0 {
		return nil
	}
	keys := hub.KeysWithListeners()
	if u.topology.list.isUsed() {
		return keys
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !slices.Contains(names, v.owner(key)) })
}
