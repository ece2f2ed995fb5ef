package positions

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"gopush/internal/message"
)

const (
	// maxUnwritten limits the positions in a queue for each reason, for example during an outage of
	// the store. Further positions are dropped, and their devices get some messages again.
	maxUnwritten = 250_000
	// Writing a position is expensive if it is unchecked, that is, if it must be read first. So
	// that one user cannot delay other users, at most maxUnchecked such positions of a user or
	// token are queued for each reason, and at most maxChecksPerWrite of them are handled in one
	// write. The rest wait for the next write.
	maxUnchecked, maxChecksPerWrite = 10_000, 256
)

// A reason says why a position is queued. Each reason has its own limits, so that a storm of
// reconnects displaces no receipts.
type reason uint8

const (
	renewal reason = iota // the position is in use, and is probably stored already
	receipt               // a client has acknowledged a message
	reasons               // the number of reasons
)

// An update is a position that waits to be written.
type update struct {
	slot
	position
	reason reason
}

// A share identifies the updates of one user or token that have the same reason.
type share struct {
	owner  message.Holder
	reason reason
}

func (u *update) share() share { return share{u.owner(), u.reason} }

// A queue holds at most one update for each slot. The zero value is an empty queue.
type queue struct {
	updates   map[slot]*update
	admitted  [reasons]int
	unchecked map[share]int
}

// add merges u into the queue. It reports false if the queue has no room for u.
func (q *queue) add(u update, isChecked bool) bool {
	if old := q.updates[u.slot]; old != nil {
		old.position = old.merge(u.position)
		old.reason = max(old.reason, u.reason)
		return true
	}

	if q.admitted[u.reason] >= maxUnwritten {
		return false
	}
	if q.updates == nil {
		q.updates, q.unchecked = map[slot]*update{}, map[share]int{}
	}
	if !isChecked {
		if q.unchecked[u.share()] >= maxUnchecked {
			return false
		}
		q.unchecked[u.share()]++
	}

	q.admitted[u.reason]++
	q.updates[u.slot] = new(u)
	return true
}

// sorted returns the updates by key and user. A store then finds the items of a batch close to each
// other.
func (q *queue) sorted() []*update {
	return slices.SortedFunc(maps.Values(q.updates), func(a, b *update) int {
		if a.key != b.key {
			return strings.Compare(a.key, b.key)
		}
		return cmp.Or(strings.Compare(a.holder.User, b.holder.User), cmp.Compare(a.holder.Token, b.holder.Token))
	})
}

// find returns the queued position of a slot, or the zero value.
func (q *queue) find(at slot) position {
	if u := q.updates[at]; u != nil {
		return u.position
	}
	return position{}
}
