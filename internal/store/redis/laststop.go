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
// all writes. So a node that shuts down cleanly saves its last checkpoints (see witness) in a file,
// and checks at its next start that Redis still has them. The file says nothing about writes after
// the shutdown. It is therefore trusted only once, only for a short time, and only if Redis shows
// no trace of another node.
//
// If Redis stops within a second after a write, no checkpoint covers that write, and the node saves
// nothing. Even "appendfsync always" does not prove that Redis comes back with its latest files.
// Only a checkpoint with every write would, and every push would pay for it.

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

	coveredWrites int64 // the value of caller.writes that all checkpoints cover; not saved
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
		if c == nil || s.checkpoint != c.sent || !g.hasAccepted(s.server) {
			return nil
		}
		stop.Checkpoints[s.tag] = s.checkpoint
		stop.coveredWrites = min(stop.coveredWrites, c.writes)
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
	if seen.coveredWrites != g.redis.writes.Load() {
		g.log.Warn("redis did not confirm this node's last writes: if it restarts before the node does, clients get gap notices; stop the node before redis")
		return
	}
	stop := *seen
	stop.IDLimit = g.data.highestID(g.now())
	text, err := json.Marshal(stop)
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		// The file needs no sync. If it is missing or damaged, the node merely assumes that a
		// restarted Redis has lost data.
		err = os.WriteFile(filepath.Join(dir, lastStopFile), text, 0o600)
	}
	if err != nil {
		g.log.Info("this node cannot keep its last checkpoint: if redis restarts before the node does, clients get gap notices", "err", err)
	}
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
	stop, err := takeLastStop(dir)
	if err == nil {
		g.rebooted, err = g.verifyLastStop(ctx, stop)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.log.Info("the checkpoint of this node's last stop does not count", "file", filepath.Join(dir, lastStopFile), "reason", err)
	}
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

// verifyLastStop returns the masters that have restarted since the stop, and have lost nothing. It
// fails if the file proves nothing. On success, this process has taken over from the stopped one.
func (g *guard) verifyLastStop(ctx context.Context, stop lastStop) (rebooted serverIDs, err error) {
	if stop.Version != lastStopVersion {
		return nil, errors.New("the file has an unknown format")
	}
	if age := g.now().Sub(stop.Time); age < 0 || age > maxLastStopAge {
		return nil, fmt.Errorf("it is not from the last %.0f minutes", maxLastStopAge.Minutes())
	}
	shards, err := g.redis.surveyShards(ctx, func(tag string) string { return g.keyspace.checkpointName(tag, stop.Node) })
	if err != nil {
		return nil, err
	}
	found := map[string]int64{}
	for _, s := range shards {
		found[s.tag] = s.checkpoint
		// A server that was already running before the node stopped has not restarted, so it can be
		// a new master only through a failover. The extra second allows for Redis rounding its
		// uptime.
		hasRestarted := s.server.uptime <= g.now().Sub(stop.Time)+time.Second
		if hasRestarted && !s.server.isReplica {
			rebooted = append(rebooted, s.server.id())
		}
	}
	// A shard that has not answered counts as one that lacks its checkpoint.
	covers := func(got, want int64) bool { return want > 0 && got >= want }
	hasCheckpoints := shards.isComplete() && maps.EqualFunc(found, stop.Checkpoints, covers)
	if !hasCheckpoints {
		return nil, errors.New("redis lacks it")
	}

	if err := g.takeOverFrom(ctx, stop); err != nil {
		return nil, err
	}
	return rebooted, nil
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
