package redis

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
)

var checkpointScript = newScript("allow-oom", false, []string{"checkpoint"})

const (
	// checkpointTTL is how long the checkpoints of a node outlive it. After a longer outage of
	// Redis, the nodes assume a loss.
	checkpointTTL = 7 * 24 * time.Hour
	// checkedAppends is the number of recent appends that a node looks for on a changed server. The
	// latest would be enough, but replies do not always arrive in the order of execution.
	checkedAppends = 256
	// appendOverlap is a safety margin. An append that is dated at least this long before a
	// checkpoint is certain to have been executed before that checkpoint.
	appendOverlap = int64(time.Minute / message.IDTick)
)

// A witness remembers writes that Redis has acknowledged to this node. Redis always loses its
// latest writes first, so a server that has these writes also has all earlier ones. There are two
// kinds:
//
//   - A checkpoint is a number in each shard, which the node raises at every health check. It
//     covers the earlier writes of all nodes.
//   - The node's latest appends cover the time since then, without any further write.
//
// The date of either is the result of dataTracker.highestID at the time of the write. It is a message
// ID, so that it can be compared with a recorded loss. A checkpoint's number is also its date.
//
// If the identity of the server does not change or is hidden, only a running node notices a loss,
// by its checkpoint and up to half a second late. Without INFO, that needs a Config.WaitReplicas of
// 0. The appends of a crashed node since the last checkpoint have no witness, so their loss goes
// unnoticed if a Redis with "appendfsync everysec" crashes at the same time.
type witness struct {
	database
	data *dataTracker
	name string // distinguishes the checkpoints of this process

	checkpoints map[string]*checkpoint // by the tag of the shard; guarded by guard.checking

	mu sync.Mutex
	// appends is a ring. In a Redis Cluster, it has the latest append of each slot instead, so that
	// the other shards do not displace the appends of a shard that has failed.
	appends []seenAppend
	count   int // of all appends so far
}

// A checkpoint holds what a node knows about its checkpoint in one shard.
type checkpoint struct {
	sent    int64 // the last value that the node has tried to write
	writes  int64 // the value of caller.writes before that attempt
	durable int64 // the last value that is as safe as an acknowledged message
	// With Config.WaitReplicas, a value is pending until the replicas have reached its offset in
	// the replication stream.
	pending, pendingOffset int64
}

// A seenAppend is an append that Redis has acknowledged.
type seenAppend struct {
	key      string
	id, date int64
	number   int // the position among all appends of this node
}

func newWitness(db database, data *dataTracker) *witness {
	size := checkedAppends
	if db.redis.pool.isCluster() {
		size = slotCount
	}
	return &witness{
		database:    db,
		data:        data,
		name:        rand.Text(),
		checkpoints: map[string]*checkpoint{},
		appends:     make([]seenAppend, size),
	}
}

func (w *witness) checkpointName(tag string) string {
	return w.keyspace.checkpointName(tag, w.name)
}

// noteAppends remembers the entries that were stored.
func (w *witness) noteAppends(entries []store.Entry, results []error) {
	date := w.data.highestID(w.now())
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, err := range results {
		duplicate, isDuplicate := errors.AsType[*store.DuplicateError](err)
		if err != nil && !isDuplicate {
			continue
		}
		w.count++
		seen := seenAppend{key: entries[i].Key, id: entries[i].ID, date: date, number: w.count}
		place := &w.appends[w.indexOf(seen)]

		if isDuplicate {
			seen.id = duplicate.ID // The node may not have learned the outcome of the original append.
			if seen.id <= place.id {
				continue // An old duplicate must not displace a later append.
			}
		}
		*place = seen
	}
}

// indexOf returns the index of a in w.appends.
func (w *witness) indexOf(a seenAppend) int {
	if len(w.appends) == slotCount {
		return slotOfKey(a.key)
	}
	return a.number % checkedAppends
}

// forget drops all that the witness knows.
func (w *witness) forget() {
	clear(w.checkpoints)
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.appends)
}

// hasWatched reports whether this node has used the shard before.
func (w *witness) hasWatched(s *shard) bool { return w.checkpoints[s.tag] != nil }

// findMissing returns the date of the latest write that the server of s lacks, or 0. It looks for
// appends only if the server is new to this node, or lacks the checkpoint.
func (w *witness) findMissing(ctx context.Context, s *shard, isNew bool) (date int64, err error) {
	c := w.checkpoints[s.tag]
	if c == nil || s.server.isReplica {
		return 0, nil
	}
	lacksCheckpoint := c.isLostBy(s, isNew)
	if !lacksCheckpoint && !isNew {
		return 0, nil
	}

	if lacksCheckpoint {
		date = c.durable
	}
	appendDate, err := w.findMissingAppend(ctx, w.latestAppends(s, c.durable-appendOverlap))
	return max(date, appendDate), err
}

// isLostBy reports whether the server of s has lost the durable value of c.
func (c *checkpoint) isLostBy(s *shard, isNew bool) bool {
	if s.checkpoint >= c.durable {
		return false
	}

	// An eviction by an unchanged server is no loss here, because the dataTracker handles evictions.
	// But if INFO was sent outside a script (isDirect), the server may have changed unnoticed: a proxy
	// can answer with the same ID for a new server.
	isUnchanged := !isNew && !s.server.isDirect
	mayBeEvicted := s.checkpoint == 0 && s.server.evicted > 0
	isMereEviction := isUnchanged && mayBeEvicted
	return !isMereEviction
}

// latestAppends returns the latest appends to s that are dated after the given ID, newest first.
func (w *witness) latestAppends(s *shard, after int64) []seenAppend {
	w.mu.Lock()
	all := slices.Clone(w.appends)
	w.mu.Unlock()
	all = slices.DeleteFunc(all, func(a seenAppend) bool {
		isOldOrUnused := a.date <= max(after, 0) // An unused place in w.appends has the date 0.
		return isOldOrUnused || !s.hasSlot(slotOfKey(a.key))
	})
	slices.SortFunc(all, func(a, b seenAppend) int { return cmp.Compare(b.number, a.number) })
	return all[:min(len(all), checkedAppends)]
}

// findMissingAppend returns the date of the latest append that Redis lacks, or 0. It reads the
// records, which begin with the key's last ID even if that message has been deleted.
func (w *witness) findMissingAppend(ctx context.Context, appends []seenAppend) (date int64, err error) {
	commands := make([]rueidis.Completed, len(appends))
	for i, a := range appends {
		commands[i] = w.redis.B().Get().Key(w.keyspace.name(recordKind, a.key)).Build()
	}
	for i, result := range w.redis.pool.do(ctx, commands...) {
		record, err := result.ToString()
		if err != nil && !rueidis.IsRedisNil(err) {
			return 0, err
		}
		// IDs have a fixed width, so they compare as text. A missing record is "", which is lowest.
		if record < formatID(appends[i].id) {
			date = max(date, appends[i].date)
		}
	}
	return date, nil
}

// accept makes the state of the given shards the basis of later checks. The caller must have
// recorded their losses. The set "known" has the servers that this node had accepted before.
func (w *witness) accept(shards survey, known serverIDs) {
	previous := w.checkpoints
	if shards.isComplete() {
		w.checkpoints = map[string]*checkpoint{} // This forgets the shards that no longer exist.
	}
	for _, s := range shards {
		if s.tag == "" {
			continue
		}
		c := cmp.Or(previous[s.tag], &checkpoint{})
		w.checkpoints[s.tag] = c
		if s.server.isReplica {
			continue
		}

		c.durable = min(c.durable, s.checkpoint) // A recorded loss must not be found again.
		// The offset of a pending value means nothing in another history of the data.
		hasGoneBack := s.checkpoint < c.pending || s.server.offset < c.pendingOffset
		if hasGoneBack || !known.has(s.server) {
			c.pending = 0
		}
		if w.redis.waitsForReplicas() && !s.server.isCached {
			c.followReplicas(&s, w.redis.replicas.count)
		}
	}
}

// followReplicas makes the pending value durable once enough replicas have it. Unlike WAIT, this
// does not delay the health check while a replica is missing.
func (c *checkpoint) followReplicas(s *shard, replicas int) {
	if c.pending > 0 && s.server.countReplicasAt(c.pendingOffset) >= replicas {
		c.durable, c.pending = c.pending, 0
	}
	if c.pending == 0 {
		c.pending, c.pendingOffset = s.checkpoint, s.server.offset
	}
}

// raiseCheckpoints writes new checkpoints. If a write fails, the previous checkpoint stays valid.
func (w *witness) raiseCheckpoints(ctx context.Context, shards survey) {
	var calls []scriptCall
	var raised []*checkpoint
	for _, s := range shards {
		if c := w.checkpoints[s.tag]; c != nil {
			c.sent = max(c.sent+1, w.data.highestID(w.now()))
			c.writes = w.redis.writes.Load()
			args := []string{formatID(c.durable), formatID(c.sent), formatMillis(checkpointTTL)}
			calls = append(calls, scriptCall{checkpointScript, []string{w.checkpointName(s.tag)}, args})
			raised = append(raised, c)
		}
	}
	for i, result := range w.redis.runUnguarded(ctx, calls) {
		// With replicas, the value becomes durable only later, in followReplicas.
		if ok, _ := result.AsBool(); ok && !w.redis.waitsForReplicas() {
			raised[i].durable = raised[i].sent
		}
	}
}
