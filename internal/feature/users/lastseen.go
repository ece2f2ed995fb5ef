package users

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// A node that is killed cannot save when its users left, and saving all online users every few
// seconds would keep the store busy. So the item of an online user names the process that has the
// connection, and each process saves only a heartbeat of its own. If that process is dead, the user
// was last seen at its last heartbeat.
const (
	// seenSet has an item for each user. Its version is the time at which the user was last seen,
	// in Unix milliseconds. Its value is the ID of the process if the user was online, and is empty
	// otherwise.
	seenSet = "users:seen"
	// heartbeatSet has an item for each process, whose version is the time in Unix milliseconds.
	heartbeatSet = "users:heartbeats"

	// maxUnsaved limits the users whose sightings wait to be saved, for example during an outage of
	// the store. Sightings of further users are dropped and counted.
	maxUnsaved = 500_000
)

// sighting says that a user had a connection to this node at some time.
type sighting struct {
	at       int64 // in Unix milliseconds
	isOnline bool  // the user was still connected after that time
}

// lastSeen keeps the times at which users were last connected.
type lastSeen struct {
	cfg      *Config
	process  string // identifies this run of the node
	failures failures
	dropped  atomic.Int64 // number of sightings that were dropped
	// revocations knows the erased users, whose sightings are neither saved nor reported.
	revocations *revocations

	mu      sync.Mutex
	unsaved map[string]sighting // the latest sighting of each user since the last save
	saving  map[string]sighting // the sightings that are being saved; never modified
	saved   chan struct{}       // closed when that save has ended
}

func newLastSeen(rs *revocations) *lastSeen {
	cfg := rs.cfg
	return &lastSeen{
		cfg: cfg, process: rand.Text()[:12], unsaved: map[string]sighting{}, revocations: rs,
		failures: failures{log: cfg.Log, failed: "last_seen of users cannot be saved", recovered: "last_seen of users is saved again"},
	}
}

// record records a sighting for the next save. It does not block.
func (ls *lastSeen) record(user string, seen sighting) {
	if ls.cfg.LastSeenKeep() == 0 {
		return
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.recordLocked(user, seen)
}

func (ls *lastSeen) recordLocked(user string, seen sighting) {
	if len(ls.unsaved) >= maxUnsaved && !ls.isUnsaved(user) {
		ls.dropped.Add(1)
		return
	}
	ls.unsaved[user] = seen
}

func (ls *lastSeen) isUnsaved(user string) bool {
	_, ok := ls.unsaved[user]
	return ok
}

// recordOlder is like record, but keeps an unsaved sighting of user if there is one, because that
// sighting may be newer.
func (ls *lastSeen) recordOlder(user string, seen sighting) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if !ls.isUnsaved(user) {
		ls.recordLocked(user, seen)
	}
}

// unsavedTime returns the time of the latest sighting of user that may not be in the store yet, or
// 0 if there is none.
func (ls *lastSeen) unsavedTime(user string) int64 {
	if ls.revocations.isErased(user) {
		return 0
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return max(ls.unsaved[user].at, ls.saving[user].at)
}

// save writes the recorded sightings to the store, and returns the users who went offline. If it
// fails, it keeps the sightings for the next call. Calls must not be concurrent.
func (ls *lastSeen) save(ctx context.Context) (offline []string, err error) {
	ls.mu.Lock()
	batch := ls.unsaved
	ls.saving, ls.unsaved, ls.saved = batch, map[string]sighting{}, make(chan struct{})
	defer close(ls.saved)
	ls.mu.Unlock()
	keep := ls.cfg.LastSeenKeep()
	for users := range slices.Chunk(slices.Collect(maps.Keys(batch)), itemsPerCall) {
		if err == nil {
			err = ls.revocations.syncIfOutdated(ctx) // This node may have missed an erasure.
		}
		users = slices.DeleteFunc(users, ls.revocations.isErased)
		if err == nil && keep > 0 {
			err = ls.put(ctx, ls.itemsOf(users, batch, keep))
		}
		for _, user := range users {
			if err != nil {
				ls.recordOlder(user, batch[user])
			} else if !batch[user].isOnline {
				offline = append(offline, user)
			}
		}
	}
	ls.mu.Lock()
	ls.saving = nil
	ls.mu.Unlock()
	if len(batch) > 0 {
		ls.failures.report(ctx, err)
	}
	return offline, err
}

// awaitSave waits for the save in progress, if that has a sighting of user.
func (ls *lastSeen) awaitSave(ctx context.Context, user string) error {
	ls.mu.Lock()
	_, isSaving := ls.saving[user]
	saved := ls.saved
	ls.mu.Unlock()
	if !isSaving {
		return nil
	}
	select {
	case <-saved:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// itemsOf returns the items that record when the given users were last seen, and charges the items
// to the quota. It omits the items for which the store has no room.
func (ls *lastSeen) itemsOf(users []string, sightings map[string]sighting, keep time.Duration) []store.Item {
	items, process := make([]store.Item, 0, len(users)), []byte(ls.process)
	for _, user := range users {
		seen, owner := sightings[user], quota.Owner{User: user}
		if ls.cfg.Quota.Check(owner, quota.LastSeen) != nil {
			ls.dropped.Add(1)
			continue
		}
		item := store.Item{Set: seenSet, Name: user, Version: seen.at, Expires: time.UnixMilli(seen.at).Add(keep)}
		if seen.isOnline {
			item.Value = process
		}
		ls.cfg.Quota.Charge(owner, quota.Item(quota.LastSeen, "", &item))
		items = append(items, item)
	}
	return items
}

// saveHeartbeat saves that this process is alive.
func (ls *lastSeen) saveHeartbeat(ctx context.Context) {
	now := ls.cfg.Now()
	item := store.Item{Set: heartbeatSet, Name: ls.process, Version: now.UnixMilli(), Expires: now.Add(ls.cfg.LastSeenKeep())}
	ls.failures.report(ctx, ls.put(ctx, []store.Item{item}))
}

func (ls *lastSeen) put(ctx context.Context, items []store.Item) error {
	return timed.Items(ls.cfg.Store, ls.cfg.StoreTimeout).PutItems(ctx, items)
}

// read returns from the store when each of the given offline users was last seen, in Unix
// milliseconds, or 0. The slice "alive" lists the processes that are running and have reported
// these users as offline. Any other process is assumed to have died.
func (ls *lastSeen) read(ctx context.Context, users, alive []string) ([]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, ls.cfg.StoreTimeout)
	defer cancel()
	items, err := ls.cfg.Store.GetItems(ctx, seenSet, users)
	if err != nil {
		return nil, err
	}
	times := make([]int64, len(users))
	stranded := map[string][]int{} // indexes of the users that each dead process had
	for i, item := range items {
		if item == nil {
			continue
		}
		times[i] = item.Version
		if process := string(item.Value); process != "" && !slices.Contains(alive, process) {
			stranded[process] = append(stranded[process], i)
		}
	}
	if len(stranded) == 0 {
		return times, nil
	}
	processes := slices.Collect(maps.Keys(stranded))
	heartbeats, err := ls.cfg.Store.GetItems(ctx, heartbeatSet, processes)
	for p, heartbeat := range heartbeats {
		for _, i := range stranded[processes[p]] {
			if heartbeat != nil {
				times[i] = max(times[i], heartbeat.Version)
			}
		}
	}
	return times, err
}
