package roster

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/gateway"
)

const (
	// pollWait is the longest time that a node waits for a change before it answers. It is short,
	// because closing the link between two nodes waits for the outstanding answers.
	pollWait = 250 * time.Millisecond
	// sessionLifetime is how long a session is remembered after its last request.
	sessionLifetime = 10 * time.Second
)

var errUnknownSession = errors.New("the session for rosters has ended")

// followers answers the long polls of the other nodes.
type followers struct {
	table Table

	// mu guards the map and every follower. It is never held while the table is called.
	mu   sync.Mutex
	byID map[uint64]*follower // by request.Session
}

// follower is a session of another node.
type follower struct {
	names    map[gateway.RosterName]struct{}
	changed  map[entryID]struct{} // the entries that have changed since the last answer
	wake     chan struct{}        // capacity 1; ends the wait of a request
	lastUsed time.Time
}

type entryID struct {
	roster gateway.RosterName
	user   string
}

// note records that an entry of this node has changed.
func (fs *followers) note(name gateway.RosterName, user string) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, f := range fs.byID {
		if _, follows := f.names[name]; follows {
			if f.changed == nil {
				f.changed = map[entryID]struct{}{}
			}
			f.changed[entryID{name, user}] = struct{}{}
			sleep.Signal(f.wake)
		}
	}
}

// expire forgets the sessions that are no longer used.
func (fs *followers) expire(now time.Time) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	maps.DeleteFunc(fs.byID, func(_ uint64, f *follower) bool { return now.Sub(f.lastUsed) > sessionLifetime })
}

// answer answers a request of another node. It notes the followed rosters before it reads their
// entries, so a change is either in this answer or in the next one.
func (fs *followers) answer(ctx context.Context, query string) (texts []string, err error) {
	var r request
	if err := json.Unmarshal([]byte(query), &r); err != nil {
		return nil, err
	}
	f := fs.apply(&r)
	switch {
	case f == nil:
		return nil, errUnknownSession
	case r.IsWake:
		sleep.Signal(f.wake)
		return nil, nil
	case r.MayWait:
		select {
		case <-f.wake:
		case <-time.After(pollWait):
		case <-ctx.Done():
		}
	}
	for id := range fs.takeChanged(f) {
		texts = append(texts, encodeEntry(id.roster, fs.table.Local(id.roster, id.user)))
	}
	for _, wire := range r.Follow {
		texts = append(texts, encodeJSON(update{wireName: wire, IsComplete: true}))
		for _, entry := range fs.table.AllLocal(wire.name()) {
			texts = append(texts, encodeEntry(wire.name(), entry))
		}
	}
	return texts, nil
}

// apply updates the session of r and returns it. It returns nil if the session is unknown.
func (fs *followers) apply(r *request) *follower {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if r.IsFirst {
		fs.byID[r.Session] = &follower{names: map[gateway.RosterName]struct{}{}, wake: make(chan struct{}, 1)}
	}
	f := fs.byID[r.Session]
	if f == nil {
		return nil
	}
	f.lastUsed = time.Now()
	for _, wire := range r.Drop {
		delete(f.names, wire.name())
	}
	for _, wire := range r.Follow {
		f.names[wire.name()] = struct{}{}
	}
	return f
}

func (fs *followers) takeChanged(f *follower) (changed map[entryID]struct{}) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	changed, f.changed = f.changed, nil
	return changed
}
