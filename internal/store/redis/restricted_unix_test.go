//go:build unix

package redis_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/store/storetest"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func startRestricted(t *testing.T, r server.RedisRestrictions, args ...string) (*server.Server, redis.Config) {
	t.Helper()
	host := server.StartRestrictedRedis(t, r, args...)
	return host.Backend, redis.Config{Addresses: []string{host.Addr}}
}

// wantFindings checks that there is one finding for each text, which contains that text.
func wantFindings(t *testing.T, findings []store.Finding, texts ...string) {
	t.Helper()
	if len(findings) != len(texts) {
		t.Fatalf("the findings are %q, want %q", findings, texts)
	}
	for i, text := range texts {
		if !strings.Contains(findings[i].Problem, text) || findings[i].Advice == "" {
			t.Errorf("finding %d is %q, want %q and advice", i, findings[i], text)
		}
	}
}

func TestStoreOnRestrictedRedis(t *testing.T) {
	t.Parallel()
	testenv.Repetition(t)
	_, cfg := startRestricted(t, server.RedisRestrictions{})
	storetest.Run(t, opener(cfg))
	storetest.RunModel(t, opener(cfg))
	storetest.RunReopen(t, opener(cfg))
}

func TestRestrictedRedisRevealsEvictionAtOnce(t *testing.T) {
	t.Parallel()
	srv, cfg := startRestricted(t, server.RedisRestrictions{})
	s, c := mustOpen(t, cfg), rawClient(t, srv.Addr)
	exerciseStore(t, s)
	last := appendNext(t, s, "evicted")
	if info := firstInfo(t, s, "unknown"); info.Since > last {
		t.Errorf("without an eviction, Since = %d, want at most %d", info.Since, last)
	}
	send(t, c, "CONFIG", "SET", "maxmemory", "1")
	eventually(t, "the key is evicted", func() bool { return send(t, c, "GET", "gopush:r{evicted}") == "" })
	if info := firstInfo(t, s, "evicted"); info.Since <= last {
		t.Errorf("after an eviction, Since = %d, want above %d", info.Since, last)
	}
}

func TestRestartsOfRestrictedRedis(t *testing.T) {
	t.Parallel()
	srv, cfg := startRestricted(t, server.RedisRestrictions{})
	s := mustOpen(t, cfg)
	last := appendNext(t, s, lossKey)
	shutDown(t, srv)
	srv.MustRestart()
	wantNoLoss(t, s, lossKey, last)

	send(t, rawClient(t, srv.Addr), "SAVE")
	lost := appendNext(t, s, lossKey)
	srv.Kill()
	srv.MustRestart()
	wantLoss(t, s, lossKey, lost, "lacks writes")

	send(t, rawClient(t, srv.Addr), "SAVE")
	lost = appendNext(t, s, lossKey)
	s.Close()
	srv.Kill()
	srv.MustRestart()
	wantLoss(t, mustOpen(t, cfg), lossKey, lost, "no running node")
}

func TestCheckpointRevealsLossBehindAProxy(t *testing.T) {
	t.Parallel()
	srv, cfg := startRestricted(t, server.RedisRestrictions{HidesServer: true})
	s := mustOpen(t, cfg)
	wantFindings(t, s.Restrictions(), "INFO in scripts", "whether it evicts")
	appendNext(t, s, lossKey)
	send(t, rawClient(t, srv.Addr), "SAVE")
	lost := appendNext(t, s, lossKey)
	awaitCheckpoint(t, srv)
	srv.Kill()
	srv.MustRestart()
	eventually(t, "the store finds the loss", func() bool { return firstInfo(t, s, lossKey).Since > lost })
}

func TestUnusableHostIsRefused(t *testing.T) {
	t.Parallel()
	// Lua accepts "#!" nowhere, so a server that does not know the flags fails to compile them.
	withoutFlags := func(words []string) []string {
		if words[0] == "EVAL" {
			words[1] = " " + words[1]
		}
		return words
	}
	version6 := func(words []string) []string {
		if len(words) == 1 && words[0] == "HELLO" {
			return []string{"EVAL", "return { 'version', '6.2.14' }", "0"}
		}
		return words
	}
	for want, restrictions := range map[string]server.RedisRestrictions{
		"needs: TIME, XTRIM;": {NotInScripts: []string{"TIME", "XTRIM"}},
		"needs: SET;":         {NotInScripts: []string{"SET"}},
		"Dragonfly":           {Rewrite: withoutFlags},
		`version "6.2.14"`:    {Rewrite: version6},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			_, cfg := startRestricted(t, restrictions)
			_, probeErr := redis.Probe(t.Context(), cfg)
			_, openErr := redis.Open(cfg)
			for _, err := range []error{probeErr, openErr} {
				isPermanent := restrictions.Rewrite != nil
				if !strings.Contains(fmt.Sprint(err), want) || errors.Is(err, store.ErrIncompatible) != isPermanent {
					t.Errorf("got %v, want %q, and ErrIncompatible: %v", err, want, isPermanent)
				}
			}
		})
	}
}

func TestProbeReportsWeakerGuarantees(t *testing.T) {
	t.Parallel()
	srv, cfg := startRestricted(t, server.RedisRestrictions{NotInScripts: []string{"XCLAIM", "COPY"}})
	findings, err := redis.Probe(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	wantFindings(t, findings, "INFO in scripts", "XCLAIM", "volatile-lru", "does not show its settings", "COPY")
	if name := send(t, rawClient(t, srv.Addr), "RANDOMKEY"); name != "" {
		t.Errorf("the probe has left %s behind", name)
	}
}

func TestProbeBesideARunningNode(t *testing.T) {
	t.Parallel()
	srv, cfg := startDurableRedis(t)
	s, c := mustOpen(t, cfg), rawClient(t, srv.Addr)
	last := appendNext(t, s, lossKey)
	if findings, err := redis.Probe(t.Context(), cfg); len(findings) > 0 || err != nil {
		t.Errorf("Probe = %q, %v; want nothing", findings, err)
	}
	wantNoLoss(t, s, lossKey, last)
	wantNoDenial(t, srv)
	wantError := func(text string) {
		t.Helper()
		if _, err := redis.Probe(t.Context(), cfg); !strings.Contains(fmt.Sprint(err), text) {
			t.Errorf("Probe = %v, want %q", err, text)
		}
	}
	cfg.WaitReplicas = 1
	wantError("has 0 replicas")
	send(t, c, "HSET", "gopush:format", "version", "7")
	wantError("has format 7")
	send(t, c, "HSET", "gopush:format", "version", "1")
	send(t, c, "CONFIG", "SET", "maxmemory", "1")
	wantError("raise its maxmemory")
}

// The target of 3 GB a month allows 580 bytes for each health check, including all other polls.
func TestIdleStoreDrawsFewBytes(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	mustOpen(t, redis.Config{Addresses: []string{srv.Addr}})
	awaitCheckpoint(t, srv)
	c := rawClient(t, srv.Addr)
	// This script replies only two numbers, so that it hardly adds to the bytes that it measures.
	const script = `local info = redis.call('INFO', 'stats', 'commandstats')
		return info:match('total_net_output_bytes:(%d+)') .. ' ' .. info:match('hsetnx:calls=(%d+)')`
	var ownBytes int
	measure := func() (bytes, checks int) {
		reply := send(t, c, "EVAL", script, "0")
		first, second, _ := strings.Cut(reply, " ")
		bytes, _ = strconv.Atoi(first)
		calls, _ := strconv.Atoi(second)
		ownBytes += len(reply) + len("$9\r\n\r\n")
		return bytes - ownBytes, calls / 3 // setformat.lua calls HSETNX three times.
	}
	bytesBefore, checksBefore := measure()
	var bytes, checks int
	eventually(t, "the store has made some health checks", func() bool {
		bytes, checks = measure()
		return checks >= checksBefore+4
	})
	if each := (bytes - bytesBefore) / (checks - checksBefore); each > 400 {
		t.Errorf("a health check draws %d bytes, want at most 400", each)
	}
}

func TestIdleStoreRarelySendsInfoDirectly(t *testing.T) {
	t.Parallel()
	var count atomic.Int64
	srv, cfg := startRestricted(t, server.RedisRestrictions{Rewrite: func(words []string) []string {
		if words[0] == "INFO" {
			count.Add(1)
		}
		return words
	}})
	mustOpen(t, cfg)
	eventually(t, "a whole health check sends no INFO", func() bool {
		before := count.Load()
		awaitCheckpoint(t, srv)
		return count.Load() == before
	})
}

func TestHostThatHidesItsSettingsIsRefusedOnlyForWhatItShows(t *testing.T) {
	t.Parallel()
	_, cfg := startRestricted(t, server.RedisRestrictions{})
	cfg.RequireDurable = true
	wantRefusal(t, cfg, "has appendonly no, maxmemory-policy volatile-lru,")

	_, cfg = startRestricted(t, server.RedisRestrictions{HidesServer: true}, "--appendonly", "yes")
	cfg.RequireDurable = true
	wantRefusal(t, cfg)
}
