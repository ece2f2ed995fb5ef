package redis

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A witness remembers writes that Redis has acknowledged to this node. Redis always loses its
// latest writes first, so a server that has these writes also has all earlier ones:
//
//	───── writes of all nodes ─────> checkpoint ───── appends of this node ─────> now
//
// A checkpoint is a number that the node raises at every health check, in each shard (the data of
// one master). The node's latest appends cover the time since then, without any further write.
//
// Each of these writes has a date: the result of dataTracker.highestID at the time of the write. A
// date is a message ID, so that it can be compared with a recorded loss. A checkpoint's value is
// its date.
//
// At each health check, the guard surveys the shards, and then takes three steps. For example:
//
//  1. findMissing: the node knows that its checkpoint 500 was safely written (checkpoint.durable), but
//     the server has 400. It also lacks an append with the date 520. So the result is 520.
//  2. accept: once that loss is recorded, the node expects only 400, so as not to find it again.
//  3. raiseCheckpoints: the node writes the current date (checkpoint.sent), which then becomes durable.
//
// The witness has two limits:
//
//   - If the ID of the server stays the same or is hidden, only the checkpoint of a running node
//     reveals a loss, up to half a second late. Without INFO, Config.WaitReplicas must be 0 for that.
//   - If a node crashes together with a Redis that has "appendfsync everysec", nobody misses the
//     node's appends since its last checkpoint.
type witness struct {
	database
	data *dataTracker
	name string // distinguishes the checkpoints of this process

	checkpoints map[string]*checkpoint // by the hash tag that identifies the shard; guarded by guard.checking
	appends     *recentAppends
}

func newWitness(db database, data *dataTracker) *witness {
	return &witness{
		database:    db,
		data:        data,
		name:        rand.Text(),
		checkpoints: map[string]*checkpoint{},
		appends:     newRecentAppends(db.redis.pool.isCluster()),
	}
}

func (w *witness) checkpointName(tag string) string {
	return w.keyspace.checkpointName(tag, w.name)
}

// noteAppends remembers the entries that were stored.
func (w *witness) noteAppends(entries []store.Entry, results []error) {
	w.appends.add(entries, results, w.data.highestID(w.now()))
}

// forget drops all that the witness knows.
func (w *witness) forget() {
	clear(w.checkpoints)
	w.appends.clear()
}

// hasWatched reports whether this node has used the shard before.
func (w *witness) hasWatched(s *shard) bool { return w.checkpoints[s.tag] != nil }

// appendOverlap is a safety margin. An append that is dated at least this long before a checkpoint
// is certain to have been executed before that checkpoint.
const appendOverlap = int64(time.Minute / message.IDTick)

// findMissing returns the date of the latest write that the server of s lacks, or 0. The argument
// isNew says that this node has not accepted that server yet.
func (w *witness) findMissing(ctx context.Context, s *shard, isNew bool) (date int64, err error) {
	c := w.checkpoints[s.tag]
	if c == nil || s.server.isReplica {
		return 0, nil
	}
	lacksCheckpoint := c.isLostBy(s, isNew)
	if !lacksCheckpoint && !isNew {
		return 0, nil // The server is unchanged, and its checkpoint shows no loss.
	}

	// The checkpoint stands for all earlier appends, so only the later ones need to be looked up.
	checkpointDate := c.durable
	later := w.appends.latest(s, checkpointDate-appendOverlap)
	appendDate, err := w.findMissingAppend(ctx, later)
	if lacksCheckpoint { // Both may be missing, and the later one counts.
		return max(appendDate, checkpointDate), err
	}
	return appendDate, err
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
	w.watch(shards)
	for _, s := range shards {
		c := w.checkpoints[s.tag]
		if c == nil || s.server.isReplica {
			continue
		}
		isNew := !known.has(s.server)
		c.rewindTo(&s, isNew)
		if w.redis.waitsForReplicas() {
			c.followReplicas(&s, w.redis.replicas.count)
		}
	}
}

// watch gives each new shard a checkpoint, and forgets the shards that no longer exist.
func (w *witness) watch(shards survey) {
	watched := map[string]*checkpoint{}
	if !shards.isComplete() { // A shard that has not answered may still exist.
		maps.Copy(watched, w.checkpoints)
	}
	for _, s := range shards {
		if s.tag != "" { // A server that is receiving its first slots has no tag yet.
			watched[s.tag] = cmp.Or(w.checkpoints[s.tag], &checkpoint{})
		}
	}
	w.checkpoints = watched
}

var checkpointScript = newScript("allow-oom", false, []string{"checkpoint"})

// raiseCheckpoints writes new checkpoints. If a write fails, the previous checkpoint stays valid.
func (w *witness) raiseCheckpoints(ctx context.Context, shards survey) {
	var calls []scriptCall
	var raised []*checkpoint // one for each call
	for _, s := range shards {
		c := w.checkpoints[s.tag]
		if c == nil {
			continue
		}
		c.sent = max(c.sent+1, w.data.highestID(w.now())) // the current date, but always a higher one
		c.writes = w.redis.writes.Load()                  // the writes that precede c.sent; see laststop.go
		// The script refuses to raise a value below c.durable, because that would hide a loss.
		args := []string{formatID(c.durable), formatID(c.sent), formatMillis(checkpointTTL)}
		calls = append(calls, scriptCall{checkpointScript, []string{w.checkpointName(s.tag)}, args})
		raised = append(raised, c)
	}

	results := w.redis.runUnguarded(ctx, calls)
	if w.redis.waitsForReplicas() {
		return // The values become durable later, in followReplicas.
	}
	for i, c := range raised {
		if isWritten, _ := results[i].AsBool(); isWritten {
			c.durable = c.sent
		}
	}
}
