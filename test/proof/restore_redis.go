package proof

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/base/sleep"
	"gopush/internal/testkit/server"
)

// emptyName is the name of a fault that the checker treats like the restore of a backup from the
// start of the run.
const emptyName = "restart of Redis without its data"

// RestoreRedis is like RestoreBackup for the Redis server of NewCluster, whose files are in dir.
// The nodes keep running.
func RestoreRedis(dir string) FaultKind { return newRedisLoss(restoreName, dir) }

const unwatchedRestoreName = restoreName + " while no node runs"

// RestoreRedisWithoutNodes is like RestoreRedis, but the nodes are killed before the restore.
func RestoreRedisWithoutNodes(dir string) FaultKind { return newRedisLoss(unwatchedRestoreName, dir) }

// EmptyRedis is like RestoreRedis, but the server starts again without any data.
func EmptyRedis(dir string) FaultKind { return newRedisLoss(emptyName, dir) }

func newRedisLoss(name, dir string) FaultKind {
	return FaultKind{
		Name: name, MinDuration: 100 * time.Millisecond, MaxDuration: 2 * time.Second,
		New: func(t *Topology, _ *rand.Rand) Fault {
			return redisLoss{name, t.Nodes, t.Store[0], filepath.Join(dir, t.Store[0].Name)}
		},
	}
}

// precautionTime counts as a part of the fault. The nodes need up to a second to notice the loss,
// and report a gap as a precaution after the IDs that they had reserved until then.
const precautionTime = 3 * time.Second

type redisLoss struct {
	name  string
	nodes []*Node
	redis *server.Process
	data  string // the directory of the append-only files
}

func (f redisLoss) Name() string { return f.name }

func (f redisLoss) backup() string { return f.data + ".backup" }

func (f redisLoss) Inject(context.Context) error {
	if f.name == emptyName {
		return os.Mkdir(f.backup(), 0o700)
	}
	return errors.Join(f.redis.Pause(), os.CopyFS(f.backup(), os.DirFS(f.data)), f.redis.Resume())
}

func (f redisLoss) Heal(ctx context.Context) error {
	var stopped []*Node
	if f.name == unwatchedRestoreName {
		stopped = f.nodes
	}
	for _, n := range stopped {
		n.Kill()
	}
	f.redis.Kill()
	if err := errors.Join(os.RemoveAll(f.data), os.Rename(f.backup(), f.data)); err != nil {
		return err
	}
	if err := f.redis.StartWithRetries(ctx); err != nil {
		return err
	}
	if err := parallel.Each(len(stopped), len(f.nodes), func(i int) error { return stopped[i].StartWithRetries(ctx) }); err != nil {
		return err
	}
	for _, n := range f.nodes {
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
	}
	return sleep.For(ctx, precautionTime)
}

const (
	laggingSuffix = ", whose replica may lag"
	// maxReplicationLag is how far a replica may lag behind. The replica may lack messages that
	// were acknowledged up to this long before a fault.
	maxReplicationLag = 500 * time.Millisecond
)

// WithLaggingReplica marks a kind of fault of a Redis master as one that may lose the messages that
// are pushed while it lasts. The checker treats it like a restore, so clients must get gap notices.
func WithLaggingReplica(kind FaultKind) FaultKind {
	newFault := kind.New
	kind.Name += laggingSuffix
	kind.New = func(t *Topology, rng *rand.Rand) Fault { return laggingFailover{newFault(t, rng)} }
	return kind
}

type laggingFailover struct{ Fault }

func (f laggingFailover) Inject(ctx context.Context) error {
	return errors.Join(sleep.For(ctx, maxReplicationLag), f.Fault.Inject(ctx))
}

func (f laggingFailover) Heal(ctx context.Context) error {
	return errors.Join(f.Fault.Heal(ctx), sleep.For(ctx, precautionTime))
}
