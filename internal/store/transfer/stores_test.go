package transfer_test

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/store/redis"
	"gopush/internal/store/storetest"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// copyable combines the three functions that open a kind of store.
func copyable[C any, S storetest.Store](configure func(storetest.Config) C, open func(C) (S, error),
	openSource func(C) (store.Source, error), openTarget func(C) (store.Target, error),
) storetest.Copyable {
	return storetest.Copyable{
		Open: func(t *testing.T, cfg storetest.Config) storetest.Store {
			t.Helper()
			s, err := open(configure(cfg))
			if err != nil {
				t.Fatalf("Open: %v", err)
			}
			t.Cleanup(func() { s.Close() })
			return s
		},
		OpenSource: func(cfg storetest.Config) (store.Source, error) { return openSource(configure(cfg)) },
		OpenTarget: func(cfg storetest.Config) (store.Target, error) { return openTarget(configure(cfg)) },
	}
}

func embedded(*testing.T) storetest.Copyable {
	configure := func(cfg storetest.Config) pebble.Config { return pebble.Config{Dir: cfg.Dir, Now: cfg.Now} }
	return copyable(configure, pebble.Open, pebble.OpenSource, pebble.OpenTarget)
}

func nameOf(cfg storetest.Config) string { return fmt.Sprintf("s%.8x", sha256.Sum256([]byte(cfg.Dir))) }

func inRedisAt(base redis.Config) storetest.Copyable {
	configure := func(cfg storetest.Config) redis.Config {
		c := base
		c.Prefix, c.Now = "gopush:"+nameOf(cfg)+":", cfg.Now
		return c
	}
	return copyable(configure, redis.Open, redis.OpenSource, redis.OpenTarget)
}

// inRedis uses the Redis user of the packages, which must be enough for a copy.
func inRedis(t *testing.T) storetest.Copyable {
	srv := server.StartRedis(t, "--include", userFile(t))
	return inRedisAt(redis.Config{Addresses: []string{srv.Addr}, Username: "gopush", Password: "CHANGE-THIS-PASSWORD"})
}

func userFile(t *testing.T) string {
	path, err := filepath.Abs("../../../packaging/redis-user.conf")
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func inRedisCluster(t *testing.T) storetest.Copyable {
	return inRedisAt(redis.Config{Addresses: server.StartStableRedisCluster(t, false).Addrs()})
}

func inPostgres(t *testing.T) storetest.Copyable {
	db := server.SharedPostgres(t)
	configure := func(cfg storetest.Config) postgres.Config {
		return postgres.Config{DB: pg.Config{URL: db.URL(), Schema: pg.Schema(nameOf(cfg)), MaxConnections: 2}, Now: cfg.Now}
	}
	return copyable(configure, postgres.Open, postgres.OpenSource, postgres.OpenTarget)
}

// A round trip copies in both directions.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		first, second func(*testing.T) storetest.Copyable
		isRepetition  bool // other pairs already use both stores as a source and as a target
	}{
		"Redis and embedded":           {first: inRedis, second: embedded},
		"Redis Cluster and PostgreSQL": {first: inRedisCluster, second: inPostgres},
		"embedded and embedded":        {first: embedded, second: embedded, isRepetition: true},
		"embedded and PostgreSQL":      {first: embedded, second: inPostgres, isRepetition: true},
		"PostgreSQL and Redis":         {first: inPostgres, second: inRedis, isRepetition: true},
	} {
		t.Run(name, func(t *testing.T) {
			if test.isRepetition {
				testenv.Repetition(t)
			}
			t.Parallel()
			storetest.RunCopy(t, test.first(t), test.second(t))
		})
	}
}
