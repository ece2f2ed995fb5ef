package transfer_test

import (
	"sync"
	"testing"
	"time"

	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/store/redis"
	"gopush/internal/store/storetest"
	"gopush/internal/store/transfer"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// pause is longer than every timeout that a node has for its store.
const pause = 14 * time.Second

func TestCopySurvivesAPauseOfRedis(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	srv := server.StartRedis(t)
	copyWithPause(t, srv, inRedisAt(redis.Config{Addresses: []string{srv.Addr}}))
}

func TestCopySurvivesAPauseOfPostgres(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	srv := server.StartPostgres(t)
	configure := func(cfg storetest.Config) postgres.Config {
		return postgres.Config{DB: pg.Config{URL: srv.URL(), Schema: pg.Schema(nameOf(cfg)), MaxConnections: 2}}
	}
	copyWithPause(t, srv, copyable(configure, postgres.Open, postgres.OpenSource, postgres.OpenTarget))
}

type pausable interface {
	Pause()
	Resume()
}

// copyWithPause copies within one server, so that the pause affects both reads and writes.
func copyWithPause(t *testing.T, srv pausable, kind storetest.Copyable) {
	const count = 100
	fillWithItems(t, kind, storetest.Config{Dir: "from"}, count)
	from, err := kind.OpenSource(storetest.Config{Dir: "from"})
	check(t, err)
	defer from.Close()
	to, err := kind.OpenTarget(storetest.Config{Dir: "to"})
	check(t, err)
	defer to.Close()

	var resuming sync.WaitGroup
	defer resuming.Wait()
	interrupt := sync.OnceFunc(func() {
		srv.Pause()
		resuming.Go(func() {
			time.Sleep(pause)
			srv.Resume()
		})
	})
	result, err := transfer.Copy(t.Context(), from, to, transfer.Config{Progress: func(_ transfer.Phase, done transfer.Counts) {
		if done[transfer.Items] > 0 {
			interrupt()
		}
	}})
	if err != nil || result.Counts[transfer.Items] != count {
		t.Errorf("Copy = %+v, %v; want %d items", result, err, count)
	}
}
