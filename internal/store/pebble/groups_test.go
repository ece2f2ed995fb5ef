package pebble_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// groupClient is a simulated client. It pushes to a key, reads the key through a consumer group,
// and acknowledges some of the messages.
type groupClient struct {
	key  string
	rng  *rand.Rand
	last int64 // last stored ID, as far as the client knows

	mu          sync.Mutex     // guards all below
	stored      []int64        // IDs whose Append succeeded
	ackAttempts map[int64]bool // IDs for which Ack was called; true if it succeeded
}

func newGroupClients(n int) []*groupClient {
	clients := make([]*groupClient, n)
	for i := range clients {
		clients[i] = &groupClient{key: fmt.Sprint("key", i), rng: rand.New(rand.NewPCG(uint64(i), 1)), ackAttempts: map[int64]bool{}}
	}
	return clients
}

// createGroup creates the client's consumer group.
func (d *groupClient) createGroup(t *testing.T, s store.Groups) {
	t.Helper()
	if err := s.CreateGroup(t.Context(), d.key, "g", 0, true); err != nil {
		t.Fatalf("CreateGroup: %v", err)
	}
}

// step pushes one message, and reads and acknowledges a few. It returns only unexpected errors.
func (d *groupClient) step(s *pebble.Store) error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	e := store.Entry{Key: d.key, ID: message.NextID(time.Now(), d.last), Prev: d.last, Expires: message.Never, Payload: payload}
	err := s.Append(ctx, []store.Entry{e})[0]
	if err == nil {
		d.mu.Lock()
		d.stored = append(d.stored, e.ID)
		d.mu.Unlock()
		d.last = e.ID
	} else if info, err := s.Info(ctx, d.key); err == nil {
		d.last = info.Last
	}
	if isUnexpected(err) && !errors.Is(err, store.ErrOrder) {
		return fmt.Errorf("Append: %w", err)
	}
	found, err := s.ReadGroup(ctx, message.GroupRead{Key: d.key, Group: "g", Consumer: "c", Count: d.rng.IntN(3)})
	if isUnexpected(err) {
		return fmt.Errorf("ReadGroup: %w", err)
	}
	if d.rng.IntN(4) == 0 {
		again, err := s.ReadPending(ctx, d.key, "g", "c", 0, 3, 0)
		if isUnexpected(err) {
			return fmt.Errorf("ReadPending: %w", err)
		}
		for _, a := range again {
			found = append(found, a.Message)
		}
	}
	return d.ack(ctx, s, found)
}

// ack acknowledges a random subset of the given messages in one call.
func (d *groupClient) ack(ctx context.Context, s store.Groups, found []message.Message) error {
	var ids []int64
	d.mu.Lock()
	for _, m := range found {
		if d.rng.IntN(3) > 0 && !d.ackAttempts[m.ID] {
			ids = append(ids, m.ID)
			d.ackAttempts[m.ID] = false
		}
	}
	d.mu.Unlock()
	n, err := s.Ack(ctx, d.key, "g", ids...)
	if isUnexpected(err) {
		return fmt.Errorf("Ack: %w", err)
	}
	if err != nil || n < len(ids) {
		// A disk failure may have undone the delivery, so the messages will be delivered again.
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range ids {
		d.ackAttempts[id] = true
	}
	return nil
}

// isUnexpected reports whether err is an error that a failing disk does not explain.
func isUnexpected(err error) bool {
	return err != nil && (!errors.Is(err, store.ErrUnavailable) && !errors.Is(err, store.ErrUnknown) || errors.Is(err, context.DeadlineExceeded))
}

// clientSnapshot is a snapshot of what a client has stored and acknowledged.
type clientSnapshot struct {
	stored      []int64
	ackAttempts map[int64]bool
}

func (d *groupClient) snapshot() clientSnapshot {
	d.mu.Lock()
	defer d.mu.Unlock()
	return clientSnapshot{slices.Clone(d.stored), maps.Clone(d.ackAttempts)}
}

// check compares the messages that the store delivers with two snapshots of the client. The
// operations in the first snapshot were certainly complete when the state of the store was
// captured. The operations in the second snapshot may or may not have been complete.
func (d *groupClient) check(t *testing.T, when string, s *pebble.Store, before, after clientSnapshot) {
	t.Helper()
	delivered := d.drain(t, when, s)
	for id, acknowledged := range before.ackAttempts {
		if acknowledged && delivered[id] {
			t.Errorf("%s: %s: %d was acknowledged, and is delivered again", when, d.key, id)
		}
	}
	for _, id := range before.stored {
		if _, tried := after.ackAttempts[id]; !tried && !delivered[id] {
			t.Errorf("%s: %s: %d was stored, was not acknowledged, and is not delivered", when, d.key, id)
		}
	}
}

// drain reads all pending and new messages of d's group, and returns their IDs.
func (d *groupClient) drain(t *testing.T, when string, s *pebble.Store) map[int64]bool {
	t.Helper()
	ctx, delivered := context.Background(), map[int64]bool{}
	add := func(id int64) {
		if delivered[id] {
			t.Errorf("%s: %s: %d is delivered twice", when, d.key, id)
		}
		delivered[id] = true
	}
	pending, err := s.ReadPending(ctx, d.key, "g", "c", 0, 0, 0)
	if err != nil {
		t.Fatalf("%s: ReadPending: %v", when, err)
	}
	for _, p := range pending {
		add(p.ID)
		if p.Missing || len(p.Payload) != len(payload) {
			t.Errorf("%s: %s: %d is pending, gone %v, with %d bytes", when, d.key, p.ID, p.Missing, len(p.Payload))
		}
	}
	undelivered, err := s.ReadGroup(ctx, message.GroupRead{Key: d.key, Group: "g", Consumer: "c"})
	if err != nil {
		t.Fatalf("%s: ReadGroup: %v", when, err)
	}
	for _, m := range undelivered {
		add(m.ID)
	}
	groups, err := s.GroupsOf(ctx, d.key)
	if err != nil || len(groups) != 1 || groups[0].Pending != len(delivered) || groups[0].Lag != 0 || groups[0].Consumers != 1 {
		t.Errorf("%s: GroupsOf %s = %+v, %v, want one with %d pending", when, d.key, groups, err, len(delivered))
	}
	return delivered
}

// TestGroupsAfterCrash simulates power failures at random moments. Afterwards, acknowledged
// messages must not be delivered again, and all other messages must be delivered.
func TestGroupsAfterCrash(t *testing.T) {
	t.Parallel()
	disk := crashableFS{vfs.NewCrashableMem()}
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk, MemTableBytes: 64 << 10})
	clients := newGroupClients(4)
	var running sync.WaitGroup
	stop := make(chan struct{})
	steps := make(chan struct{}, 1024)
	for _, d := range clients {
		d.createGroup(t, s)
		running.Go(func() {
			for {
				select {
				case <-stop:
					return
				case steps <- struct{}{}:
				}
				if err := d.step(s); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for i := range groupCrashes {
		rng := rand.New(rand.NewPCG(uint64(i), 2))
		for range rng.IntN(60) {
			<-steps
		}
		var before, after []clientSnapshot
		for _, d := range clients {
			before = append(before, d.snapshot())
		}
		clone := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * (i % 3), RNG: rng})
		for _, d := range clients {
			after = append(after, d.snapshot())
		}
		checkGroups(t, clone, clients, before, after)
	}
	close(stop)
	running.Wait()
}

func checkGroups(t *testing.T, disk vfs.FS, clients []*groupClient, before, after []clientSnapshot) {
	t.Helper()
	s, err := openQuiet(pebble.Config{Dir: "data", FS: disk})
	if err != nil {
		t.Errorf("Open after a crash: %v", err)
		return
	}
	defer s.Close()
	for i, d := range clients {
		d.check(t, "after a crash", s, before[i], after[i])
	}
}

// TestGroupsSurviveDiskErrors makes the nth file operation and the next few fail. No
// acknowledgement may be lost, and every unacknowledged message must be delivered.
func TestGroupsSurviveDiskErrors(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, c := range []struct {
		name     string
		kind     func(errorfs.Op) bool
		failures int64
	}{
		{"on write", isWrite, 1},
		{"on writes", isWrite, 20},
		{"on sync", isSync, 1},
		{"on any changes", isChange, 15},
		{"on read", isRead, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			for n := int64(1); ; n += 2 * faultStride(n) {
				f, reached := &faultInjector{kind: c.kind, err: errorfs.ErrInjected}, false
				t.Run(fmt.Sprint("from ", n), func(t *testing.T) { reached = testGroupFault(t, f, n, c.failures) })
				if !reached {
					return
				}
			}
		})
	}
}

// testGroupFault creates the groups, and then makes consecutive file operations fail, starting with
// the nth. The last argument is the number of failing operations. It reports whether the workload
// reached the nth operation.
func testGroupFault(t *testing.T, f *faultInjector, n, many int64) bool {
	disk := vfs.NewMem()
	s, err := openQuiet(pebble.Config{Dir: "data", FS: errorfs.Wrap(disk, f), MemTableBytes: 64 << 10})
	if err != nil {
		t.Fatalf("Open: %v", err)
	}
	clients := newGroupClients(3)
	for _, d := range clients {
		d.createGroup(t, s)
	}
	begin := f.count.Load()
	f.from.Store(begin + n)
	f.to.Store(begin + n + many)
	var running sync.WaitGroup
	for _, d := range clients {
		running.Go(func() {
			for range 30 {
				if err := d.step(s); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
	reached := f.count.Load() >= begin+n
	f.heal()
	for _, d := range clients {
		testkit.Poll(func() bool { return s.Healthy() == nil })
		d.check(t, "after recovery", s, d.snapshot(), d.snapshot())
	}
	if err := s.Close(); err != nil {
		t.Fatalf("Close: %v", err)
	}
	if s, err = openQuiet(pebble.Config{Dir: "data", FS: disk}); err != nil {
		t.Fatalf("Open again: %v", err)
	}
	defer s.Close()
	for _, d := range clients {
		d.check(t, "after opening again", s, d.snapshot(), d.snapshot())
	}
	return reached
}

// idleHeapBytes returns the size of the live heap at a time when s has no background work. A flush
// or a compaction holds buffers of several hundred kilobytes.
func idleHeapBytes(t *testing.T, s *pebble.Store) (size int64) {
	t.Helper()
	testkit.Eventually(t, "the store is idle", func() bool {
		if !s.IsIdle(t.Context()) {
			return false
		}
		size = testkit.LiveHeap()
		return s.IsIdle(t.Context())
	})
	return size
}

// TestIdleGroupsUseNoMemory checks that the consumer groups of offline clients use no memory. The
// heap must grow by less per group than a group's name and counters would need. The test measures
// the heap, so it does not run in parallel.
func TestIdleGroupsUseNoMemory(t *testing.T) {
	testenv.Slow(t)
	testenv.RepetitionWithRace(t)
	const keys, few, many = 500, 2, 12 // The constants few and many are numbers of groups per key.
	// Without cgo, the caches of Pebble are part of the heap, so they must be smaller than the
	// limit.
	s := mustOpen(t, pebble.Config{Dir: t.TempDir(), CacheBytes: 256 << 10, MemTableBytes: 256 << 10})
	e := store.Entry{ID: 4, Expires: message.Never}
	for k := range keys {
		e.Key = keyName(k)
		if err := s.Append(t.Context(), []store.Entry{e})[0]; err != nil {
			t.Fatalf("Append: %v", err)
		}
	}
	createGroups(t, s, keys, 0, few)
	before := idleHeapBytes(t, s)
	createGroups(t, s, keys, few, many)
	after := idleHeapBytes(t, s)
	const groups = keys * (many - few)
	if grown := int64(after) - int64(before); grown > 180*groups {
		t.Errorf("the heap grew by %d bytes with %d groups, each with a consumer and a pending message: %d each", grown, groups, grown/groups)
	} else {
		t.Logf("the heap grew by %d bytes with %d groups, each with a consumer and a pending message", grown, groups)
	}
	got, err := s.GroupsOf(t.Context(), keyName(keys-1))
	if err != nil || len(got) != many || got[many-1].Pending != 1 {
		t.Errorf("GroupsOf = %d groups, %v, want %d with 1 pending each", len(got), err, many)
	}
}

// createGroups creates, for each key, the groups with numbers in [from, to). Each new group reads
// one message.
func createGroups(t *testing.T, s *pebble.Store, keys, from, to int) {
	t.Helper()
	var running sync.WaitGroup
	for n := range 500 {
		running.Go(func() {
			for k := n; k < keys; k += 500 {
				for i := from; i < to; i++ {
					group := fmt.Sprint("group ", i)
					if err := s.CreateGroup(t.Context(), keyName(k), group, 0, false); err != nil {
						t.Errorf("CreateGroup: %v", err)
						return
					}
					found, err := s.ReadGroup(t.Context(), message.GroupRead{Key: keyName(k), Group: group, Consumer: "c"})
					if err != nil || len(found) != 1 {
						t.Errorf("ReadGroup = %v, %v, want a message", found, err)
					}
				}
			}
		})
	}
	running.Wait()
}
