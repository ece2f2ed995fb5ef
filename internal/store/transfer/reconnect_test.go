package transfer_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/store/redis"
	"gopush/internal/store/storetest"
	"gopush/internal/store/transfer"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// lossyTarget fails the first import of each batch, in two of three cases after storing it.
type lossyTarget struct {
	store.Target
	batches int
}

func (l *lossyTarget) Import(ctx context.Context, b *store.Batch) error {
	if b.IsRepeated {
		return l.Target.Import(ctx, b)
	}
	l.batches++
	if l.batches%3 != 0 {
		if err := l.Target.Import(ctx, b); err != nil {
			return err
		}
	}
	return io.ErrUnexpectedEOF
}

func withLostAnswers(kind storetest.Copyable) storetest.Copyable {
	open := kind.OpenTarget
	kind.OpenTarget = func(cfg storetest.Config) (store.Target, error) {
		target, err := open(cfg)
		return &lossyTarget{Target: target}, err
	}
	return kind
}

func TestRepeatedBatchesAreStoredOnce(t *testing.T) {
	t.Parallel()
	t.Run("Redis", func(t *testing.T) {
		storetest.RunCopy(t, embedded(t), withLostAnswers(inRedis(t)))
	})
	t.Run("PostgreSQL", func(t *testing.T) {
		testenv.Repetition(t)
		storetest.RunCopy(t, embedded(t), withLostAnswers(inPostgres(t)))
	})
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fillWithItems creates a store with count large items, and closes it.
func fillWithItems(t *testing.T, kind storetest.Copyable, cfg storetest.Config, count int) {
	t.Helper()
	s := kind.Open(t, cfg)
	for i := range count {
		check(t, s.PutItems(t.Context(), []store.Item{{Set: fmt.Sprint("test:", i), Value: make([]byte, 100<<10)}}))
	}
	check(t, s.Close())
}

// refusingTarget fails the first import of each batch with err, without storing the batch.
type refusingTarget struct {
	store.Target
	err error
}

func (r refusingTarget) Import(ctx context.Context, b *store.Batch) error {
	if !b.IsRepeated {
		return r.err
	}
	return r.Target.Import(ctx, b)
}

// A copy may need a further connection while PostgreSQL is paused.
func TestCopySurvivesATimeoutOfALogin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer silent.Close()
	_, loginErr := pgconn.Connect(t.Context(), "postgres://app@"+silent.Addr().String()+"/app?sslmode=disable&connect_timeout=1")

	kind, cfg := embedded(t), storetest.Config{Dir: t.TempDir()}
	fillWithItems(t, kind, cfg, 1)
	from, err := kind.OpenSource(cfg)
	check(t, err)
	defer from.Close()
	to, err := kind.OpenTarget(storetest.Config{Dir: t.TempDir()})
	check(t, err)
	defer to.Close()

	result, err := transfer.Copy(t.Context(), from, refusingTarget{to, loginErr}, transfer.Config{})
	if err != nil || result.Counts[transfer.Items] != 1 {
		t.Errorf("Copy = %+v, %v; want 1 item", result, err)
	}
}

func TestCopySurvivesBrokenConnectionsToRedis(t *testing.T) {
	t.Parallel()
	copyWithDrops(t, server.StartRedis(t).Addr, func(addr string) storetest.Copyable {
		return inRedisAt(redis.Config{Addresses: []string{addr}})
	})
}

func TestCopySurvivesBrokenConnectionsToPostgres(t *testing.T) {
	t.Parallel()
	direct, err := url.Parse(server.SharedPostgres(t).URL())
	if err != nil {
		t.Fatal(err)
	}
	copyWithDrops(t, direct.Host, func(addr string) storetest.Copyable {
		proxied := *direct
		proxied.Host = addr
		configure := func(cfg storetest.Config) postgres.Config {
			return postgres.Config{DB: pg.Config{URL: proxied.String(), Schema: pg.Schema(nameOf(cfg)), MaxConnections: 2}}
		}
		return copyable(configure, postgres.Open, postgres.OpenSource, postgres.OpenTarget)
	})
}

// copyWithDrops breaks the connections to the source and the target in each phase of a copy.
func copyWithDrops(t *testing.T, addr string, kindAt func(addr string) storetest.Copyable) {
	const count = 100
	cfg := storetest.Config{Dir: t.TempDir()}
	fillWithItems(t, kindAt(addr), cfg, count)
	sourceProxy, targetProxy := testkit.NewFaultProxy(t, addr), testkit.NewFaultProxy(t, addr)
	from, err := kindAt(sourceProxy.Addr()).OpenSource(cfg)
	check(t, err)
	defer from.Close()
	to, err := kindAt(targetProxy.Addr()).OpenTarget(storetest.Config{Dir: t.TempDir()})
	check(t, err)
	defer to.Close()

	starts := map[transfer.Phase]int{}
	result, err := transfer.Copy(t.Context(), from, to, transfer.Config{Progress: func(phase transfer.Phase, done transfer.Counts) {
		if done == (transfer.Counts{}) {
			starts[phase]++
			if starts[phase] == 1 {
				sourceProxy.Drop()
				targetProxy.Drop()
			}
		} else if phase == transfer.Copying {
			targetProxy.Drop()
		}
	}})
	if err != nil || result.Counts[transfer.Items] != count {
		t.Errorf("Copy = %+v, %v; want %d items", result, err, count)
	}
}
