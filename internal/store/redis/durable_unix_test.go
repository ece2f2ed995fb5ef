//go:build unix

package redis_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// TestUnreplicatedMessageIsNotEmitted checks that a message is not sent to subscribers until the
// replica has it. Otherwise a failover could lose a message that subscribers already have, and the
// backend's retry of the push would deliver the message a second time.
func TestUnreplicatedMessageIsNotEmitted(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	n := startNode(t, "a", mustOpen(t, redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1}))
	first := push(t, n, "first")
	if first.Err != nil {
		t.Fatal(first.Err)
	}
	replica.Pause()
	for _, payload := range []string{"not replicated", "after it"} {
		if r := push(t, n, payload); r.Err == nil {
			t.Errorf("push %q was acknowledged, though no replica has it", payload)
		}
	}
	if seen := n.subscriber.received(); !slices.Equal(seen, []int64{first.ID}) {
		t.Errorf("the subscriber received %v, want only %d", seen, first.ID)
	}
	replica.Resume()
	var last message.Result
	eventually(t, "pushes are acknowledged", func() bool {
		last = push(t, n, "last")
		return last.Err == nil
	})
	seen := n.subscriber.received()
	if len(seen) < 3 || seen[len(seen)-1] != last.ID || !slices.IsSorted(seen) {
		t.Errorf("the subscriber received %v, want the stored messages in order, ending with %d", seen, last.ID)
	}
}

func push(t *testing.T, n *node, payload string) message.Result {
	t.Helper()
	return n.hub.Publish(t.Context(), []message.Push{{Key: "k", Payload: []byte(payload), Expire: time.Hour}})[0]
}

// TestAcknowledgedWritesAreReplicated checks that no durable write reports success while a failover
// could still lose it.
func TestAcknowledgedWritesAreReplicated(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	s := mustOpen(t, redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1})
	id := message.IDAt(time.Now())
	if err := appendTo(s, entry("k", id, 0)); err != nil {
		t.Fatal(err)
	}
	once := entry("k", id+message.IDStep, id)
	once.IdemKey = []byte("once")
	own := func(ctx context.Context) error {
		_, err := s.ClaimKey(ctx, "k", store.Owner{Name: "a", Epoch: 1})
		return err
	}
	calls := []struct {
		name string
		call func(ctx context.Context) error
	}{
		{"Append", func(ctx context.Context) error { return s.Append(ctx, []store.Entry{once})[0] }},
		{"CreateGroup", func(ctx context.Context) error { return s.CreateGroup(ctx, "k", "group", 0, false) }},
		{"CreateConsumer", func(ctx context.Context) error {
			_, err := s.CreateConsumer(ctx, "k", "group", "app")
			return err
		}},
		{"Ack", func(ctx context.Context) error { _, err := s.Ack(ctx, "k", "group", id); return err }},
		{"Delete", func(ctx context.Context) error { _, err := s.Delete(ctx, "k", id); return err }},
		{"PutToken", func(ctx context.Context) error { return s.PutToken(ctx, "k", [32]byte{1}, time.Hour, time.Now()) }},
		{"ClaimKey", own},
		{"DeleteToken", func(ctx context.Context) error { _, err := s.DeleteTokens(ctx, "k", [32]byte{1}); return err }},
	}
	// The reply that a script is not cached arrives only after WAIT, which uses nine tenths of the
	// timeout while the replica is paused. The rest may be too short to check the server and send
	// the script. So load the scripts beforehand, with another key.
	patient := patientContext(t)
	groupErr := s.CreateGroup(patient, "other", "group", 0, true)
	_, consumerErr := s.CreateConsumer(patient, "other", "group", "app")
	_, ackErr := s.Ack(patient, "other", "group", id)
	_, deleteErr := s.Delete(patient, "other", id)
	putErr := s.PutToken(patient, "other", [32]byte{1}, time.Hour, time.Now())
	_, claimErr := s.ClaimKey(patient, "other", store.Owner{Name: "a", Epoch: 1})
	_, tokensErr := s.DeleteTokens(patient, "other", [32]byte{1})
	if err := errors.Join(groupErr, consumerErr, ackErr, deleteErr, putErr, claimErr, tokensErr); err != nil {
		t.Fatal(err)
	}
	replica.Pause()
	for _, c := range calls {
		// The first call gets more time, so that it makes the change that the second call repeats.
		timeouts := []time.Duration{time.Second, 100 * time.Millisecond}
		for i, again := range []string{"", " again, which changes nothing"} {
			ctx, cancel := context.WithTimeout(t.Context(), timeouts[i])
			if err := c.call(ctx); !errors.Is(err, store.ErrUnknown) {
				t.Errorf("%s%s = %v although no replica has the change, want ErrUnknown", c.name, again, err)
			}
			cancel()
		}
	}
	if err := s.SetIDLimit(t.Context(), "n", id); err != nil {
		t.Errorf("SetIDLimit = %v: limits must not wait for replicas", err)
	}
	replica.Resume()
	for _, c := range calls {
		duplicate := (*store.DuplicateError)(nil)
		if err := c.call(patientContext(t)); err != nil && !errors.As(err, &duplicate) && !errors.Is(err, message.ErrGroupExists) {
			t.Errorf("%s = %v after the replica has resumed", c.name, err)
		}
	}
	eventually(t, "the replica has acknowledged all that the master has", func() bool { return isReplicaCaughtUp(t, master.Addr) })
	replica.Pause()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := own(ctx); !errors.Is(err, store.ErrUnknown) {
		t.Errorf("ClaimKey = %v for the current owner while the replica does not answer, want ErrUnknown", err)
	}
	replica.Resume()
}

// TestDurableReadNeedsFreshAcknowledgement checks that RangeDurable fails while the replica does
// not answer, even if the replica has already acknowledged all of the master's data. A silent
// replica may have been promoted in the meantime, and may have newer messages that the old master
// lacks.
func TestDurableReadNeedsFreshAcknowledgement(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	s := mustOpen(t, redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1})
	mustAppend(t, s, "k")
	read := func(limit time.Duration) (int, error) {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		found, err := s.RangeDurable(ctx, "k", 1, 0)
		return len(found), err
	}
	if !s.WaitsForReplicas() || mustOpen(t, redis.Config{Addresses: []string{master.Addr}}).WaitsForReplicas() {
		t.Error("WaitsForReplicas does not follow Config.WaitReplicas")
	}
	if n, err := read(20 * time.Second); n != 1 || err != nil {
		t.Errorf("RangeDurable = %d messages, %v, want 1", n, err)
	}
	eventually(t, "the replica has acknowledged all that the master has", func() bool { return isReplicaCaughtUp(t, master.Addr) })
	replica.Pause()
	if n, err := read(200 * time.Millisecond); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("RangeDurable while the replica does not answer = %d messages, %v, want ErrUnavailable", n, err)
	}
	replica.Resume()
	if n, err := read(20 * time.Second); n != 1 || err != nil {
		t.Errorf("RangeDurable after the replica has resumed = %d messages, %v, want 1", n, err)
	}
}

// TestEpochsAreReplicated checks that no node begins or enters an epoch that a failover could lose.
// While the replica is unreachable, a node can still raise its limit for message IDs in the current
// epoch.
func TestEpochsAreReplicated(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	s, c := mustOpen(t, redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1}), rawClient(t, master.Addr)
	if e, err := s.BeginEpoch(patientContext(t), 0); err != nil || e.Number != 1 {
		t.Fatalf("BeginEpoch = %+v, %v, want number 1", e, err)
	}
	shortContext := func() context.Context {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		t.Cleanup(cancel)
		return ctx
	}
	replica.Pause()
	if e, err := s.BeginEpoch(shortContext(), 1); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("BeginEpoch = %+v, %v though no replica would have it, want ErrUnavailable", e, err)
	}
	if e, err := s.SetLimitIn(t.Context(), 1, "n", 1000); err != nil || e.Number != 1 {
		t.Errorf("SetLimitIn = %+v, %v, want epoch 1: the failed BeginEpoch must not have begun one", e, err)
	}
	// Simulate an epoch that began just as the replica became unreachable.
	send(t, c, "HSET", "gopush:epoch{gopush:midlimits}", "number", "2", "floor", "0000000000000001000")
	if e, err := s.SetLimitIn(shortContext(), 1, "n", 2000); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("SetLimitIn = %+v, %v while a later epoch is not replicated, want ErrUnavailable", e, err)
	}
	if e, err := s.SetLimitIn(t.Context(), 2, "m", 2000); err != nil || e.Number != 2 {
		t.Errorf("SetLimitIn = %+v, %v in the current epoch, want epoch 2 without waiting for replicas", e, err)
	}
	replica.Resume()
	if e, err := s.SetLimitIn(patientContext(t), 1, "n", 3000); err != nil || e != (store.Epoch{Number: 2, LowerBound: 1000}) {
		t.Errorf("SetLimitIn = %+v, %v after the replica has resumed, want number 2, floor 1000", e, err)
	}
	if e, err := s.BeginEpoch(patientContext(t), 2); err != nil || e != (store.Epoch{Number: 3, LowerBound: 2000}) {
		t.Errorf("BeginEpoch = %+v, %v after the replica has resumed, want number 3, floor 2000", e, err)
	}
}

// isReplicaCaughtUp reports whether the master's only replica has acknowledged all its writes.
func isReplicaCaughtUp(t *testing.T, addr string) bool {
	t.Helper()
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	info, err := c.Do(t.Context(), c.B().Info().Section("replication").Build()).ToString()
	if err != nil {
		t.Fatal(err)
	}
	field := func(after, until string) string {
		_, rest, _ := strings.Cut(info, after)
		value, _, _ := strings.Cut(rest, until)
		return value
	}
	return field(",offset=", ",") == field("master_repl_offset:", "\r")
}

// TestMissingReplicaMakesStoreUnhealthy checks that the store is unhealthy while a replica is
// missing, and recovers afterwards. Reads work throughout.
func TestMissingReplicaMakesStoreUnhealthy(t *testing.T) {
	t.Parallel()
	cluster := server.StartStableRedisCluster(t, true)
	master := server.StartRedis(t)
	for name, test := range map[string]struct {
		addrs   []string
		replica *server.Server
	}{
		"single":  {[]string{master.Addr}, server.StartRedisReplica(t, master)},
		"cluster": {cluster.Addrs(), cluster.Replicas[1]},
	} {
		t.Run(name, func(t *testing.T) {
			s := mustOpen(t, redis.Config{Addresses: test.addrs, WaitReplicas: 1})
			mustAppend(t, s, "k")
			eventually(t, "the store is healthy", func() bool { return s.Healthy() == nil })
			for label, fault := range map[string][2]func(){
				"halted": {test.replica.Pause, test.replica.Resume},
				"killed": {test.replica.Kill, func() {
					if err := test.replica.Restart(); err != nil {
						t.Fatal(err)
					}
				}},
			} {
				fault[0]()
				eventually(t, "the store reports that a replica is missing after it was "+label, func() bool {
					err := s.Healthy()
					return err != nil && strings.Contains(err.Error(), "has 0 replicas that answer")
				})
				if info, err := s.Info(t.Context(), "k"); err != nil || info.Length != 1 {
					t.Errorf("Info = %+v, %v without a replica, want one message", info, err)
				}
				fault[1]()
				eventually(t, "the store is healthy again after its replica was "+label, func() bool { return s.Healthy() == nil })
			}
		})
	}
}

// TestDeletionsWorkWhileRedisIsFull checks that messages and tokens can be deleted, with
// WaitReplicas, while Redis is out of memory.
func TestDeletionsWorkWhileRedisIsFull(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	server.StartRedisReplica(t, master)
	s := mustOpen(t, redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1})
	mustAppend(t, s, "k")
	if err := s.PutToken(patientContext(t), "k", [32]byte{1}, time.Hour, time.Now()); err != nil {
		t.Fatal(err)
	}
	send(t, rawClient(t, master.Addr), "CONFIG", "SET", "maxmemory", "1")
	for range 2 {
		if _, err := s.DeleteTokens(patientContext(t), "k", [32]byte{1}); err != nil {
			t.Errorf("DeleteTokens = %v", err)
		}
		if _, err := s.Delete(patientContext(t), "k"); err != nil {
			t.Errorf("Delete = %v", err)
		}
	}
}
