package redis_test

import (
	"errors"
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
	choices := []string{"redis.wait_replicas = 1", "redis.wait_replicas = 0"}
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
		wantRefusal(t, cfg, choices...)
		cfg.IsWaitUnset = false
		wantRefusal(t, cfg)
	})
	t.Run("Redis Cluster without replicas", func(t *testing.T) {
		t.Parallel()
		wantRefusal(t, redis.Config{Addresses: server.StartStableRedisCluster(t, false).Addrs(), IsWaitUnset: true})
	})
}
