package channel

import (
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// An append with an unknown outcome may reach a shared store at any later time. A read that does
// not find its message therefore proves nothing, until the node has locked the append out:
//
//  1. The append carried the node's generation, a counter in store.Owner, for example 7.
//  2. The node moves on to generation 8 (advanceGeneration).
//  3. It claims the key again. From now on, the store refuses appends of generation 7 to that key.
//  4. It reads the key. A message that is missing now will never appear.

// maxAppendDelay is how long an append may still reach the store after the node has stopped waiting
// for it, or after its process has ended. TCP retransmits for about 15 minutes.
const maxAppendDelay = 20 * time.Minute

// advanceGeneration is called after an append with an unknown outcome. "owner" is what the append
// carried, which is nil unless the store is shared.
func (k *idClock) advanceGeneration(owner *store.Owner) {
	if owner == nil {
		return
	}
	k.noteAbandonedAppend()
	for {
		current := k.epoch.owner.Load()
		hasMovedOn := current.Epoch != owner.Epoch || current.Generation > owner.Generation
		if hasMovedOn {
			return // The next claim locks the append out anyway.
		}

		next := store.Owner{Name: current.Name, Epoch: current.Epoch, Generation: owner.Generation + 1}
		if k.epoch.owner.CompareAndSwap(current, &next) {
			return
		}
	}
}

// noteAbandonedAppend records that an append whose sender has timed out or crashed may still reach
// the store, for up to maxAppendDelay from now.
func (k *idClock) noteAbandonedAppend() {
	k.epoch.abandonedUntil.Store(message.IDAt(k.now().Add(maxAppendDelay)))
}

// needsClaimToResolve reports whether this node must claim the key of c again, to lock out an
// append with an unknown outcome. A relay leaves that to the key's owner. The caller holds the
// bucket's lock.
func (k *idClock) needsClaimToResolve(c *Channel) bool {
	return k.epoch != nil && c.state.has(outcomeUnknown) && !c.state.has(relayed)
}

// isSoleWriter reports whether no message can enter the shared store without this node's knowledge:
// no other process uses the store, and no abandoned append can still arrive.
//
// A claim keeps an unstored message from overtaking a stored one that the node has not seen. For a
// sole writer there is no such message, so it can emit without a claim while the store is down.
func (k *idClock) isSoleWriter() bool {
	return !k.hasOtherWriters() && message.IDAt(k.now()) >= k.epoch.abandonedUntil.Load()
}
