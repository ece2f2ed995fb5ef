package redis_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// wantRefusal checks that both Probe and Open refuse cfg for good, with all the given texts.
// Without texts, both must accept it.
func wantRefusal(t *testing.T, cfg redis.Config, texts ...string) {
	t.Helper()
	_, probeErr := redis.Probe(t.Context(), cfg)
	s, openErr := redis.Open(cfg)
	if openErr == nil {
		s.Close()
	}
	for _, err := range []error{probeErr, openErr} {
		if len(texts) == 0 && err != nil {
			t.Errorf("got %v, want no refusal", err)
		}
		for _, text := range texts {
			if !errors.Is(err, store.ErrIncompatible) || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want a refusal with %q", err, text)
			}
		}
	}
}

func TestUnsafeSettingsAreRefused(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, args, seen, fix string }{
		{"defaults", "--appendonly no --appendfsync everysec", "appendfsync everysec, appendonly no", "appendfsync always appendonly yes"},
		{"fsync every second", "--appendfsync everysec", "appendfsync everysec", "appendfsync always"},
		{"no fsync in rewrites", "--no-appendfsync-on-rewrite yes", "no-appendfsync-on-rewrite yes", "no-appendfsync-on-rewrite no"},
		{"evicts", "--maxmemory 100mb --maxmemory-policy volatile-lru", "maxmemory-policy volatile-lru", "maxmemory-policy noeviction"},
		{"durable", "--maxmemory 100mb", "", ""},
		{"eviction policy without a limit", "--maxmemory-policy allkeys-lru", "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			srv := server.StartRedis(t, strings.Fields("--appendonly yes --appendfsync always "+test.args)...)
			cfg, c := redis.Config{Addresses: []string{srv.Addr}, RequireDurable: true}, rawClient(t, srv.Addr)
			if test.seen != "" {
				wantRefusal(t, cfg, "has "+test.seen+",", "CONFIG SET "+test.fix+"\n", "redis.allow_loss = true")
				if name := send(t, c, "RANDOMKEY"); name != "" {
					t.Errorf("the refused store has left %s behind", name)
				}
				wantRefusal(t, redis.Config{Addresses: cfg.Addresses})
				send(t, c, strings.Fields("CONFIG SET "+test.fix)...)
			}
			wantRefusal(t, cfg)
		})
	}
}

func TestUnsafeRedisCanBeCopied(t *testing.T) {
	t.Parallel()
	cfg := redis.Config{Addresses: []string{server.StartRedis(t).Addr}, RequireDurable: true}
	target, err := redis.OpenTarget(cfg)
	if err != nil {
		t.Fatal(err)
	}
	target.Close()
	source, err := redis.OpenSource(cfg)
	if err != nil {
		t.Fatal(err)
	}
	source.Close()
}

func TestSettingsThatChangeUnderARunningStoreAreReported(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always")
	s, c := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}, RequireDurable: true}), rawClient(t, srv.Addr)
	for _, value := range []string{"no", "always"} {
		send(t, c, "CONFIG", "SET", "appendfsync", value)
		s.RefreshSettings(t.Context())
		if f, _ := s.UnsafeSettings(); strings.Contains(f.Problem, "appendfsync") != (value == "no") {
			t.Errorf("with appendfsync %s, UnsafeSettings() = %q", value, f)
		}
		mustAppend(t, s, value)
	}
}

func TestFailoverNeedsAChoiceOfWaiting(t *testing.T) {
	t.Parallel()
	choices := []string{"redis.wait_replicas = 1", "two replicas per master", "redis.wait_replicas = 0"}
	t.Run("Sentinel", func(t *testing.T) {
		t.Parallel()
		sentinel := server.StartSentinels(t, server.StartRedis(t), 1, 0)[0]
		cfg := redis.Config{Addresses: []string{sentinel.Addr}, SentinelMaster: server.SentinelMaster}
		wantRefusal(t, cfg) // It has chosen 0, so it starts although there is no replica.
		cfg.IsWaitUnset = true
		wantRefusal(t, cfg, choices...)
	})
	t.Run("Redis Cluster with replicas", func(t *testing.T) {
		t.Parallel()
		cluster := server.StartStableRedisCluster(t, true)
		cfg := redis.Config{Addresses: []string{cluster.Masters[0].Addr}, IsWaitUnset: true}
		eventually(t, "all servers know of a replica", func() bool {
			for _, addr := range cluster.Addrs() {
				if !strings.Contains(send(t, rawClient(t, addr), "CLUSTER", "NODES"), "slave") {
					return false
				}
			}
			return true
		})
		wantRefusal(t, cfg, choices...)
		for _, replica := range cluster.Replicas {
			replica.Kill()
		}
		for range 10 { // The client library still lists the replicas, and picks servers at random.
			wantRefusal(t, cfg, choices...)
		}
		cfg.IsWaitUnset = false
		wantRefusal(t, cfg)
	})
	t.Run("Redis Cluster without replicas", func(t *testing.T) {
		t.Parallel()
		wantRefusal(t, redis.Config{Addresses: server.StartStableRedisCluster(t, false).Addrs(), IsWaitUnset: true})
	})
}

func TestHostThatForbidsConfigIsCheckedThroughInfo(t *testing.T) {
	t.Parallel()
	const durable = "--appendonly yes --appendfsync always "
	for _, test := range []struct{ name, args, seen string }{
		{"no log on disk", "--appendonly no", "appendonly no"},
		{"evicts", durable + "--maxmemory 100mb --maxmemory-policy volatile-lru", "maxmemory-policy volatile-lru"},
		{"durable", durable + "--maxmemory 100mb", ""},
		{"hides INFO too", "--appendonly no --rename-command INFO HIDDENINFO", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			srv := server.StartRedis(t, strings.Fields("--rename-command CONFIG HIDDENCONFIG "+test.args)...)
			cfg := redis.Config{Addresses: []string{srv.Addr}, RequireDurable: true}
			if test.seen != "" {
				wantRefusal(t, cfg, "has "+test.seen+",", "settings of its host", "redis.allow_loss = true", "must then still be noeviction")
				if _, err := redis.Probe(t.Context(), cfg); strings.Contains(fmt.Sprint(err), "CONFIG SET") {
					t.Errorf("the refusal advises a forbidden command: %v", err)
				}
				cfg.RequireDurable = false
			}
			wantRefusal(t, cfg)
		})
	}
}

func TestReplicaOfSentinelMustBeDurable(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always")
	replica := server.StartRedisReplica(t, master, "--appendonly", "yes", "--appendfsync", "always")
	sentinel := server.StartSentinels(t, master, 1, 1)[0]
	cfg := redis.Config{Addresses: []string{sentinel.Addr}, SentinelMaster: server.SentinelMaster, RequireDurable: true}
	running, c := mustOpen(t, cfg), rawClient(t, replica.Addr)

	send(t, c, "CONFIG", "SET", "appendfsync", "no")
	wantRefusal(t, cfg, "redis at "+replica.Addr+" (a replica) has appendfsync no,")
	running.RefreshSettings(t.Context())
	if f, _ := running.UnsafeSettings(); !strings.Contains(f.Problem, replica.Addr) {
		t.Errorf("UnsafeSettings() = %q, want the address of the replica", f)
	}

	send(t, c, "CONFIG", "SET", "replica-priority", "0") // It can no longer become the master.
	wantRefusal(t, cfg)

	// The master still lists the replica, but the node cannot log in there.
	send(t, c, "CONFIG", "SET", "replica-priority", "100", "requirepass", "another")
	wantRefusal(t, cfg)
	replica.Kill()
	wantRefusal(t, cfg)
}

func TestReplicaOfRedisClusterMustBeDurable(t *testing.T) {
	t.Parallel()
	cluster := server.StartStableRedisCluster(t, true)
	for _, addr := range cluster.Addrs() {
		send(t, rawClient(t, addr), "CONFIG", "SET", "appendonly", "yes", "appendfsync", "always")
	}
	cfg := redis.Config{Addresses: []string{cluster.Masters[0].Addr}, RequireDurable: true}
	wantRefusal(t, cfg)

	replica := cluster.Replicas[0]
	send(t, rawClient(t, replica.Addr), "CONFIG", "SET", "appendfsync", "no")
	eventually(t, "the replica is refused", func() bool {
		_, err := redis.Probe(t.Context(), cfg)
		return strings.Contains(fmt.Sprint(err), replica.Addr+" (a replica) has appendfsync no")
	})
	replica.Kill()
	wantRefusal(t, cfg)
}
