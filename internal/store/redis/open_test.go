package redis_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// followAbsentMaster returns the command that makes a server the replica of a master that never
// answers.
func followAbsentMaster(t *testing.T) []string {
	t.Helper()
	host, port, _ := net.SplitHostPort(testenv.FreeAddress(t))
	return []string{"REPLICAOF", host, port}
}

func mustOpen(t *testing.T, cfg redis.Config) *redis.Store {
	t.Helper()
	s, err := redis.Open(cfg)
	if err != nil {
		t.Fatalf("Open: %v", err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// rawClient returns a plain Redis client for the server at addr.
func rawClient(t *testing.T, addr string) rueidis.Client {
	t.Helper()
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true, ForceSingleClient: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// send sends a command, and returns its reply if that is a string.
func send(t *testing.T, c rueidis.Client, words ...string) string {
	t.Helper()
	reply, err := c.Do(t.Context(), c.B().Arbitrary(words...).Build()).ToAny()
	if err != nil && !rueidis.IsRedisNil(err) {
		t.Fatalf("%s: %v", words, err)
	}
	text, _ := reply.(string)
	return text
}

// entry returns an entry for key that is kept for an hour.
func entry(key string, id, prev int64) store.Entry {
	return store.Entry{Key: key, ID: id, Prev: prev, Expires: time.Now().Add(time.Hour), Payload: []byte("payload")}
}

// mustAppend appends the first message of key.
func mustAppend(t *testing.T, s *redis.Store, key string) {
	t.Helper()
	if err := appendTo(s, entry(key, message.IDAt(time.Now()), 0)); err != nil {
		t.Fatalf("Append to %q: %v", key, err)
	}
}

// appendTo appends e with a distant deadline.
func appendTo(s *redis.Store, e store.Entry) error { return appendWithin(time.Minute, s, e) }

func appendWithin(timeout time.Duration, s *redis.Store, e store.Entry) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.Append(ctx, []store.Entry{e})[0]
}

func TestOpenExplainsFailure(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t, "--requirepass", "secret")
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{srv.Addr}, Password: "secret", DisableCache: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	send(t, c, "HSET", "newer:format", "version", "7", "created", "1")
	send(t, c, "SET", "other:format", "mine")
	stopped, open := server.StartRedis(t), server.StartRedis(t)
	stopped.Kill()
	for _, test := range []struct {
		name        string
		cfg         redis.Config
		want        string
		isPermanent bool // the error is ErrIncompatible, so a retry cannot help
	}{
		{"no server", redis.Config{Addresses: []string{stopped.Addr}}, "connection refused", false},
		{"no password", redis.Config{Addresses: []string{srv.Addr}}, "see redis.username and redis.password", false},
		{"a wrong password", redis.Config{Addresses: []string{srv.Addr}, Password: "no"}, "see redis.username and redis.password", false},
		{"a newer format", redis.Config{Addresses: []string{srv.Addr}, Password: "secret", Prefix: "newer:"}, "has format 7, this gopush knows format 1: use the gopush that wrote it, or another redis.prefix", true},
		{"a name of another program", redis.Config{Addresses: []string{srv.Addr}, Password: "secret", Prefix: "other:"}, "WRONGTYPE", true},
		{"several servers without a cluster", redis.Config{Addresses: []string{srv.Addr, srv.Addr}, Password: "secret"}, "several addresses are those of a Redis Cluster", true},
		{"no Sentinel", redis.Config{Addresses: []string{open.Addr}, SentinelMaster: "m"}, `is the master called "m"`, true},
		{"a prefix with braces", redis.Config{Addresses: []string{srv.Addr}, Prefix: "{x}"}, "braces", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s, err := redis.Open(test.cfg)
			if err == nil {
				s.Close()
			}
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("Open = %v, want it to say %q", err, test.want)
			}
			if errors.Is(err, store.ErrIncompatible) != test.isPermanent {
				t.Errorf("Open = %v, is it an ErrIncompatible? want %v", err, test.isPermanent)
			}
		})
	}
	mustOpen(t, redis.Config{Addresses: []string{srv.Addr}, Password: "secret"})
}

// TestEveryNameHasTTL checks the TTL of each kind of Redis key.
func TestEveryNameHasTTL(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	s, c := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}}), rawClient(t, srv.Addr)
	wantTTL := func(name string, atLeast, atMost time.Duration) {
		t.Helper()
		ms, err := c.Do(t.Context(), c.B().Pttl().Key(name).Build()).AsInt64()
		if left := time.Duration(ms) * time.Millisecond; err != nil || left < atLeast || left > atMost {
			t.Errorf("the TTL of %s is %v, %v, want %v to %v", name, left, err, atLeast, atMost)
		}
	}
	const day = 24 * time.Hour
	mustAppend(t, s, "plain")
	wantTTL("gopush:s{plain}", time.Hour-time.Minute, 2*time.Hour)
	wantTTL("gopush:r{plain}", 30*day, 32*day)

	mustAppend(t, s, "group")
	if err := s.CreateGroup(t.Context(), "group", "g", 0, false); err != nil {
		t.Fatal(err)
	}
	if _, err := s.ReadGroup(t.Context(), message.GroupRead{Key: "group", Group: "g", Consumer: "c"}); err != nil {
		t.Fatal(err)
	}
	for _, kind := range "rsgc" {
		wantTTL("gopush:"+string(kind)+"{group}", 30*day-time.Minute, 32*day)
	}

	once := entry("once", message.IDAt(time.Now()), 0)
	once.IdemKey = []byte("a long idempotency key, of which Redis has a hash")
	if err := appendTo(s, once); err != nil {
		t.Fatal(err)
	}
	names, err := c.Do(t.Context(), c.B().Keys().Pattern("gopush:i*").Build()).AsStrSlice()
	if err != nil || len(names) != 1 || len(names[0]) != len("gopush:i{once}")+22 {
		t.Fatalf("the idempotency keys are %q, %v", names, err)
	}
	wantTTL(names[0], day, day+time.Minute)
	s.SetIdempotencyWindow(time.Minute)
	once.IdemKey, once.Prev, once.ID = []byte("b"), once.ID, once.ID+message.IDStep
	if err := appendTo(s, once); err != nil {
		t.Fatal(err)
	}
	wantTTL(names[0], day, day+time.Minute)

	e := entry("long", message.IDAt(time.Now()), 0)
	e.Expires = time.Now().Add(100 * day)
	early := entry("long", e.ID+message.IDStep, e.ID)
	for i, err := range s.Append(t.Context(), []store.Entry{e, early}) {
		if err != nil {
			t.Fatalf("Append %d: %v", i, err)
		}
	}
	for _, kind := range "rsx" {
		wantTTL("gopush:"+string(kind)+"{long}", 100*day-time.Minute, 113*day)
	}
	if err := s.PutToken(t.Context(), "k", [32]byte{}, time.Hour, time.Now().Add(day)); err != nil {
		t.Fatal(err)
	}
	wantTTL("gopush:t{k}", 31*day-time.Minute, 31*day)
}

// TestClaimExpiresAfterAWeek checks that the Redis key in which ClaimKey records a key's owner has
// a TTL of one week. Another ClaimKey by the same owner renews the TTL only if less than half of
// the week is left.
func TestClaimExpiresAfterAWeek(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	s, c := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}}), rawClient(t, srv.Addr)
	const day = 24 * time.Hour
	own := func(epoch int64, atLeast, atMost time.Duration) {
		t.Helper()
		if _, err := s.ClaimKey(t.Context(), "k", store.Owner{Name: "a", Epoch: epoch}); err != nil {
			t.Fatalf("ClaimKey: %v", err)
		}
		ms, err := c.Do(t.Context(), c.B().Pttl().Key("gopush:o{k}").Build()).AsInt64()
		if left := time.Duration(ms) * time.Millisecond; err != nil || left < atLeast || left > atMost {
			t.Errorf("the TTL of the owner is %v, %v, want %v to %v", left, err, atLeast, atMost)
		}
	}
	setTTL := func(in time.Duration) {
		t.Helper()
		if n, err := c.Do(t.Context(), c.B().Pexpire().Key("gopush:o{k}").Milliseconds(in.Milliseconds()).Build()).AsInt64(); n != 1 || err != nil {
			t.Fatalf("PEXPIRE = %d, %v", n, err)
		}
	}
	own(1, 7*day-time.Minute, 7*day)
	setTTL(4 * day)
	own(1, 4*day-time.Minute, 4*day)
	own(2, 7*day-time.Minute, 7*day)
	setTTL(3 * day)
	own(2, 7*day-time.Minute, 7*day)
	if n, err := s.Delete(t.Context(), "k"); n != 0 || err != nil {
		t.Fatalf("Delete = %d, %v", n, err)
	}
	if got := send(t, c, "GET", "gopush:o{k}"); got != "2 a 0" {
		t.Errorf("the owner is %q, want that of epoch 2", got)
	}
}

// TestAllNamesHavePrefix checks that all Redis keys begin with the configured prefix, because the
// Redis user may be restricted to that prefix.
func TestAllNamesHavePrefix(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	c := rawClient(t, srv.Addr)
	send(t, c, "ACL", "SETUSER", "gopush", "on", ">secret", "+@all", "~gopush:*")
	s := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}, Username: "gopush", Password: "secret"})
	e, err := s.BeginEpoch(t.Context(), 0)
	if err != nil {
		t.Fatalf("BeginEpoch: %v", err)
	}
	if _, err := s.SetLimitIn(t.Context(), e.Number, "n", 1); err != nil {
		t.Errorf("SetLimitIn: %v", err)
	}
	if _, err := s.ClaimKey(t.Context(), "k", store.Owner{Name: "n", Epoch: e.Number}); err != nil {
		t.Errorf("ClaimKey: %v", err)
	}
	mustAppend(t, s, "k")
	mustDetectDuplicates(t, s, "k")
}

func TestTargetOfACopyRefusesAPrefixWithBraces(t *testing.T) {
	t.Parallel()
	_, err := redis.OpenTarget(redis.Config{Addresses: []string{testenv.FreeAddress(t)}, Prefix: "{x}"})
	if !strings.Contains(fmt.Sprint(err), "leave the braces out") {
		t.Errorf("OpenTarget() = %v, want it to refuse the braces", err)
	}
}
