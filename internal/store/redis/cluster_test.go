package redis_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store/redis"
	"gopush/internal/store/storetest"
	"gopush/internal/testkit/server"
)

func TestStoreInCluster(t *testing.T) {
	t.Parallel()
	cluster := server.StartRedisCluster(t, false)
	storetest.Run(t, opener(redis.Config{Addresses: cluster.Addrs()}))
	storetest.RunReopen(t, opener(redis.Config{Addresses: cluster.Addrs()[:1]}))
}

func TestStoreWithReplica(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	server.StartRedisReplica(t, master)
	storetest.Run(t, opener(redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1}))
}

// TestClusterFailover checks that a failover with WaitReplicas loses no acknowledged message, and
// that appends continue afterwards.
func TestClusterFailover(t *testing.T) {
	t.Parallel()
	cluster := server.StartRedisCluster(t, true)
	s := mustOpen(t, redis.Config{Addresses: cluster.Addrs(), WaitReplicas: 1})
	under(t, s, func(owners []*owner) {
		goOn(t, owners)
		cluster.Masters[0].Kill()
		cluster.WaitFailover(0)
		if err := cluster.Masters[0].Restart(); err != nil { // it rejoins as a replica
			t.Fatal(err)
		}
		goOn(t, owners)
		eventually(t, "the store is healthy", func() bool { return s.Healthy() == nil })
	})
}

// TestSlotMoves checks that appends to all keys of a slot continue while a Redis Cluster moves the
// slot, even if it stays half moved for a long time.
func TestSlotMoves(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{0, 1} {
		t.Run(fmt.Sprint("wait for replicas ", replicas), func(t *testing.T) {
			t.Parallel()
			cluster := server.StartRedisCluster(t, replicas > 0)
			s := mustOpen(t, redis.Config{Addresses: cluster.Addrs(), WaitReplicas: replicas})
			const slot = 5000 // belongs to the first master
			keys := keysOf(t, cluster.Addrs(), slot, 15)
			for _, key := range keys {
				mustRepeat(t, s, key)
			}
			underKeys(t, s, keys[:6], func(owners []*owner) {
				for _, way := range [][2]int{{0, 1}, {1, 2}} {
					goOn(t, owners)
					cluster.MoveSlot(slot, way[0], way[1], func() {
						start := time.Now()
						goOn(t, owners)
						for _, o := range owners {
							if _, err := s.Info(t.Context(), o.key); err != nil {
								t.Errorf("Info of %q while its slot is half moved: %v", o.key, err)
							}
						}
						for _, key := range keys[len(owners):] {
							useAll(t, s, key)
						}
						t.Logf("half moved for %v", time.Since(start))
					})
				}
				goOn(t, owners)
			})
		})
	}
}

// TestSlotMovesOn checks that the store follows a slot that moves again before the store has
// refreshed its slot map.
func TestSlotMovesOn(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{0, 1} {
		t.Run(fmt.Sprint("wait for replicas ", replicas), func(t *testing.T) {
			t.Parallel()
			cluster := server.StartRedisCluster(t, replicas > 0)
			s := mustOpen(t, redis.Config{Addresses: cluster.Addrs(), WaitReplicas: replicas})
			const slot = 5000 // belongs to the first master
			keys := keysOf(t, cluster.Addrs(), slot, 8)
			for _, key := range keys {
				mustRepeat(t, s, key)
			}
			for i := range 6 {
				cluster.MoveSlot(slot, i%3, (i+1)%3, func() {
					for _, key := range keys {
						useAll(t, s, key)
					}
				})
			}
		})
	}
}

// useAll calls several methods that read or write key, and checks that none fails.
func useAll(t *testing.T, s *redis.Store, key string) {
	t.Helper()
	info, err := s.Info(t.Context(), key)
	if err != nil {
		t.Errorf("Info of %q while its slot is half moved: %v", key, err)
	}
	if err := appendTo(s, entry(key, message.NextMid(time.Now(), info.Last), info.Last)); err != nil {
		t.Errorf("Append to %q while its slot is half moved: %v", key, err)
	}
	if err := s.PutToken(t.Context(), key, [32]byte{1}, time.Hour, time.Now()); err != nil {
		t.Errorf("PutToken of %q while its slot is half moved: %v", key, err)
	}
	if found, err := s.RangeFirm(t.Context(), key, 1, 0); err != nil || len(found) < 4 {
		t.Errorf("RangeFirm of %q while its slot is half moved = %d messages, %v", key, len(found), err)
	}
}

// TestSlotMovesWithoutMigrate checks a user that may not run MIGRATE. Appends to a key are refused
// until the cluster has moved that key, and then continue.
func TestSlotMovesWithoutMigrate(t *testing.T) {
	t.Parallel()
	cluster := server.StartRedisCluster(t, false)
	for _, srv := range cluster.Masters {
		send(t, raw(t, srv.Addr), "ACL", "SETUSER", "gopush", "on", ">secret", "+@all", "-migrate", "~*")
	}
	s := mustOpen(t, redis.Config{Addresses: cluster.Addrs(), Username: "gopush", Password: "secret"})
	const slot = 5000
	keys := keysOf(t, cluster.Addrs(), slot, 12)
	underKeys(t, s, keys, func(owners []*owner) {
		goOn(t, owners)
		cluster.MoveSlot(slot, 0, 1, func() {
			goneOn := func() (n int) {
				for _, o := range owners {
					before := o.acknowledged.Load()
					for deadline := time.Now().Add(time.Second); time.Now().Before(deadline) && o.acknowledged.Load() == before; wait(time.Millisecond) {
					}
					if o.acknowledged.Load() > before {
						n++
					}
				}
				return n
			}
			eventually(t, "stored pushes to some keys go on", func() bool { return goneOn() > 0 })
		})
		goOn(t, owners)
	})
}

// keysOf returns n keys of a slot.
func keysOf(t *testing.T, addrs []string, slot uint16, n int) (keys []string) {
	t.Helper()
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: addrs, DisableCache: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := 0; len(keys) < n; i++ {
		key := fmt.Sprint("key ", i)
		if command := c.B().Get().Key(key).Build(); command.Slot() == slot {
			keys = append(keys, key)
		}
	}
	return keys
}

// TestSentinelFailover is like TestClusterFailover for a failover by Sentinels.
func TestSentinelFailover(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	for range 2 {
		server.StartRedisReplica(t, master)
	}
	var addrs []string
	for _, sentinel := range server.StartSentinels(t, master, 3, 2) {
		addrs = append(addrs, sentinel.Addr)
	}
	s := mustOpen(t, redis.Config{Addresses: addrs, SentinelMaster: server.SentinelMaster, WaitReplicas: 1})
	under(t, s, func(owners []*owner) {
		goOn(t, owners)
		master.Kill()
		goOn(t, owners)
		eventually(t, "the store is healthy", func() bool { return s.Healthy() == nil })
	})
}

// TestSentinelPassword checks that Config.Password also works for Sentinels, whether or not they
// require a password.
func TestSentinelPassword(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	for _, require := range []string{"", "requirepass secret\n"} {
		host, port, _ := net.SplitHostPort(master.Addr)
		file := filepath.Join(t.TempDir(), "sentinel.conf")
		if err := os.WriteFile(file, []byte(require+"sentinel monitor m "+host+" "+port+" 1\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		sentinel := server.StartRedis(t, file, "--sentinel")
		s := mustOpen(t, redis.Config{Addresses: []string{sentinel.Addr}, SentinelMaster: "m", Password: "secret"})
		mustAppend(t, s, "k"+require)
	}
}
