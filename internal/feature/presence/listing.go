package presence

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

const (
	// minKeptMembers is the number of members from which a listing is kept for later queries.
	minKeptMembers = 256
	// listingLifetime is how long a listing is kept after its last query.
	listingLifetime = time.Minute
)

// A listing holds the members that one key has on this node. The listing of a large room is kept
// and updated, so that a query costs only its page and the changes since the previous query.
type listing struct {
	mu      sync.Mutex        // guards all below, and is held while the event loops are asked
	members []*message.Sender // sorted by client ID
	users   map[string]int    // the number of members of each user
	expiry  *time.Timer       // nil unless the listing is kept
	isStale bool              // changes are missing, so all members must be read again
}

// listings holds the listings that are kept. Each has at most one entry for each subscription.
type listings struct {
	mu    sync.Mutex
	byKey map[string]*listing
}

// use calls read with a listing of key that is up to date.
func (ls *listings) use(ctx context.Context, rooms Rooms, key string, read func(*listing)) error {
	ls.mu.Lock()
	l := cmp.Or(ls.byKey[key], new(listing))
	ls.mu.Unlock()

	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.update(ctx, rooms, key); err != nil {
		return err
	}
	read(l)

	switch {
	case len(l.members) < minKeptMembers: // If the listing is kept, it expires.
	case l.expiry != nil:
		l.expiry.Reset(listingLifetime)
	default:
		ls.keep(rooms, key, l)
	}
	return nil
}

// keep makes l the listing of key, unless a concurrent query was faster. The caller holds l.mu.
func (ls *listings) keep(rooms Rooms, key string, l *listing) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.byKey[key] != nil {
		return
	}
	if ls.byKey == nil {
		ls.byKey = map[string]*listing{}
	}
	ls.byKey[key] = l
	l.isStale = true // No changes were noted yet.
	l.expiry = time.AfterFunc(listingLifetime, func() { ls.drop(rooms, key, l) })
}

// drop ends the keeping of l. A query that already waits for l reads all members.
func (ls *listings) drop(rooms Rooms, key string, l *listing) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.expiry == nil { // A query has reset the timer just after it had fired.
		return
	}
	l.expiry.Stop()
	l.expiry = nil
	rooms.StopChanges(key)

	ls.mu.Lock()
	defer ls.mu.Unlock()
	delete(ls.byKey, key)
}

// update brings l up to date.
func (l *listing) update(ctx context.Context, rooms Rooms, key string) error {
	if l.expiry != nil {
		changes, isComplete, err := rooms.Changes(ctx, key)
		l.isStale = l.isStale || !isComplete
		if err != nil {
			return err
		}
		if !l.isStale {
			l.apply(changes)
			return nil
		}
	}

	members, err := rooms.Members(ctx, key, gateway.TrackMembers)
	if err != nil {
		return err
	}
	l.members, l.users, l.isStale = make([]*message.Sender, len(members)), map[string]int{}, false
	for i := range members {
		l.members[i] = &members[i]
		l.users[members[i].User]++
	}
	slices.SortFunc(l.members, func(a, b *message.Sender) int { return cmp.Compare(a.Client, b.Client) })
	return nil
}

// apply adds, replaces or removes the member of each change.
func (l *listing) apply(changes []gateway.Notice) {
	for _, change := range changes {
		i, isListed := l.search(change.Member.Client)
		if isListed {
			user := l.members[i].User
			l.users[user]--
			if l.users[user] == 0 {
				delete(l.users, user)
			}
			l.members = slices.Delete(l.members, i, i+1)
		}
		if !change.Left {
			l.users[change.Member.User]++
			l.members = slices.Insert(l.members, i, new(change.Member))
		}
	}
}

// search returns the index at which the client is listed, or would be.
func (l *listing) search(client string) (index int, isListed bool) {
	return slices.BinarySearchFunc(l.members, client, func(m *message.Sender, client string) int {
		return cmp.Compare(m.Client, client)
	})
}

// answer returns this node's answer to q. It lists the users only if listsUsers is true.
func (l *listing) answer(q Query, listsUsers bool) (found part) {
	found.Clients = len(l.members)
	if q.Count {
		found.userCount = len(l.users)
	}
	if q.Count && listsUsers {
		found.users = slices.Collect(maps.Keys(l.users))
	}
	if q.Limit <= 0 {
		return found
	}

	first, isListed := l.search(q.After)
	if isListed {
		first++
	}
	rest := l.members[first:]
	for _, m := range rest[:min(len(rest), q.Limit)] {
		found.members = append(found.members, *m)
	}
	found.members, _ = firstPage(found.members, q.Limit)
	found.Listed, found.More = len(found.members), len(found.members) < len(rest)
	return found
}
