package redis

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"
)

// When a machine with Redis and the only node reboots, no running node can confirm that Redis has
// all writes, so clients would get needless gap notices. A checkpoint can prove it instead. That is
// a number that the node keeps raising in Redis: a server that has a checkpoint also has all
// earlier writes.
//
// So a node that shuts down cleanly saves its last checkpoints in a file, and checks at its next
// start that Redis still has them. The file says nothing about writes after the shutdown. It is
// therefore trusted only once, only for a short time, and only if Redis shows no trace of another
// node.
//
//	each check:  describeStop ─> g.stop
//	shutdown:    g.stop ─> saveLastStop ─> lastStopFile
//	next start:  lastStopFile ─> useLastStop ─> clues.rebooted, the masters that need no confirmation
//
// A check is the guard's periodic look at Redis. It surveys the shards (the data of each master),
// and raises their checkpoints. Redis knows each process that does so as a witness.
//
// If Redis stops first, the node's last writes may have no checkpoint after them. The node then
// saves nothing, because no setting of Redis proves that it comes back with its latest files.

// succeedScript makes a process the successor of one that has stopped; see takeOverFrom.
var succeedScript = newScript("allow-oom", false, []string{"succeed"})

const (
	lastStopFile     = "redis-checkpoint.json"
	lastStopVersion  = 1
	maxLastStopAge   = 15 * time.Minute
	maxLastStopBytes = 1 << 20
)

// lastStop is the content of lastStopFile.
type lastStop struct {
	Version     int              `json:"version"`
	Time        time.Time        `json:"time"`        // when the node last saw its checkpoints
	Node        string           `json:"node"`        // witness.name
	Checkpoints map[string]int64 `json:"checkpoints"` // by the tag of the shard
	IDLimit     int64            `json:"id_limit"`    // the highest limit that the node knew

	// coveredWrites is how many writes the node had made before the oldest of these checkpoints. If
	// it has made more (see caller.writes), the checkpoints do not prove those. The field is not
	// saved.
	coveredWrites int64
}

// describeStop returns the content for lastStopFile, given the current state of the shards. The
// result is nil unless all masters are unchanged and have the node's latest checkpoints.
func (g *guard) describeStop(shards survey) *lastStop {
	if !shards.isComplete() {
		return nil
	}
	w := g.witness
	stop := &lastStop{
		Version:       lastStopVersion,
		Time:          g.now(),
		Node:          w.name,
		Checkpoints:   map[string]int64{},
		coveredWrites: g.redis.writes.Load(),
	}
	for _, s := range shards {
		c := w.checkpoints[s.tag]
		// s.checkpoint is what the server has, and c.sent is what the node has last tried to write.
		hasLatest := c != nil && s.checkpoint == c.sent
		if !hasLatest || !g.hasAccepted(s.server) {
			return nil
		}
		stop.Checkpoints[s.tag] = s.checkpoint
		stop.coveredWrites = min(stop.coveredWrites, c.writes) // c.writes were made before c.sent.
	}
	return stop
}

// saveLastStop writes lastStopFile in dir, if the node has no peer and its checkpoints cover all
// its writes. This can succeed even if Redis has already stopped. The node must not write to Redis
// afterwards.
func (g *guard) saveLastStop(dir string) {
	g.refreshStop()
	seen := g.stop.Load()
	if seen == nil || !g.isAlone.Load() {
		return
	}
	hasWrittenSince := seen.coveredWrites != g.redis.writes.Load()
	if hasWrittenSince {
		g.log.Warn("redis did not confirm this node's last writes: if it restarts before the node does, clients get gap notices; stop the node before redis")
		return
	}
	stop := *seen
	stop.IDLimit = g.data.highestID(g.now())
	if err := writeLastStop(dir, stop); err != nil {
		g.log.Info("this node cannot keep its last checkpoint: if redis restarts before the node does, clients get gap notices", "err", err)
	}
}

// writeLastStop writes lastStopFile in dir. The file needs no sync: if it is missing or damaged,
// the node merely assumes that a restarted Redis has lost data.
func writeLastStop(dir string, stop lastStop) error {
	text, err := json.Marshal(stop)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, lastStopFile), text, 0o600)
}

// refreshStop tries to make g.stop cover the node's latest writes. That takes two checks, each of
// which sets g.stop: the first raises the checkpoints, and the second finds them on an unchanged
// server. If Redis does not answer, g.stop keeps the result of the last check that reached it.
func (g *guard) refreshStop() {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	for range 2 {
		if !g.isAlone.Load() {
			return // Nothing will be saved.
		}
		if err := g.redis.checkReady(ctx); err != nil {
			return
		}
		if err := g.check(ctx, nil); err != nil {
			return
		}
	}
}

// useLastStop makes the guard accept the masters that have the checkpoints in the lastStopFile of
// dir. It must be called before the first check.
func (g *guard) useLastStop(ctx context.Context, dir string) {
	rebooted, err := g.continueFromLastStop(ctx, dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.log.Info("the checkpoint of this node's last stop does not count", "file", filepath.Join(dir, lastStopFile), "reason", err)
	}
	g.clues.rebooted = rebooted
}

// continueFromLastStop makes this process the successor of the one that wrote lastStopFile. It
// returns the masters that have restarted since then, and have lost nothing. It fails if the file
// proves nothing.
func (g *guard) continueFromLastStop(ctx context.Context, dir string) (rebooted serverIDs, err error) {
	stop, err := takeLastStop(dir)
	if err != nil {
		return nil, err
	}
	if stop.Version != lastStopVersion {
		return nil, errors.New("the file has an unknown format")
	}
	if age := g.now().Sub(stop.Time); age < 0 || age > maxLastStopAge {
		return nil, fmt.Errorf("it is not from the last %.0f minutes", maxLastStopAge.Minutes())
	}

	checkpointName := func(tag string) string { return g.keyspace.checkpointName(tag, stop.Node) }
	shards, err := g.redis.surveyShards(ctx, checkpointName)
	if err != nil {
		return nil, err
	}
	if !shards.hasCheckpoints(stop.Checkpoints) {
		return nil, errors.New("redis lacks it")
	}
	// A new master that was already running before the stop has not restarted, but has been
	// promoted.
	rebooted = shards.mastersStartedWithin(g.now().Sub(stop.Time))

	if err := g.takeOverFrom(ctx, stop); err != nil {
		return nil, err
	}
	return rebooted, nil
}

// hasCheckpoints reports whether all shards have answered, and each has reached its saved
// checkpoint.
func (v survey) hasCheckpoints(saved map[string]int64) bool {
	found := map[string]int64{}
	for _, s := range v {
		found[s.tag] = s.checkpoint
	}
	covers := func(got, want int64) bool { return want > 0 && got >= want }
	return v.isComplete() && maps.EqualFunc(found, saved, covers)
}

// mastersStartedWithin returns the masters that have run for at most the given time.
func (v survey) mastersStartedWithin(d time.Duration) (ids serverIDs) {
	const rounding = time.Second // Redis reports its uptime in whole seconds.
	for _, s := range v {
		if !s.server.isReplica && s.server.uptime <= d+rounding {
			ids = append(ids, s.server.id())
		}
	}
	return ids
}

// takeLastStop reads and removes the lastStopFile of dir.
func takeLastStop(dir string) (stop lastStop, err error) {
	file, err := os.Open(filepath.Join(dir, lastStopFile))
	if err != nil {
		return stop, err
	}
	err = json.NewDecoder(io.LimitReader(file, maxLastStopBytes)).Decode(&stop)
	// The file must not come back after a power failure, so it is first emptied on the disk.
	return stop, errors.Join(err, file.Close(), emptyFile(file.Name()), os.Remove(file.Name()))
}

func emptyFile(name string) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// takeOverFrom checks that no other node has run since the stop: the stopped node is the only
// witness that Redis knows, and no ID limit is above the saved one. It then removes that witness, so
// that the stop counts only once.
func (g *guard) takeOverFrom(ctx context.Context, stop lastStop) error {
	names := []string{g.keyspace.witnessesName(), g.keyspace.limitsName()}
	call := scriptCall{succeedScript, names, []string{stop.Node, formatID(stop.IDLimit)}}
	isRemoved, err := g.redis.runUnguarded(ctx, []scriptCall{call})[0].AsBool()
	if err != nil {
		return err
	}
	if !isRemoved {
		return errors.New("another node has run since")
	}
	return nil
}
