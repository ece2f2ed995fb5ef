package pebble_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Pebble estimates garbage from the average size of an entry, so it underestimates the garbage of
// large messages among many small ones. Their space must be freed all the same.
func TestDeletingLargeMessagesFreesTheirSpace(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	testenv.RepetitionWithRace(t)
	const keys, size = 400, 200 << 10
	disk := &freeSpaceDisk{FS: vfs.NewMem()}
	disk.free.Store(1000)
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk, MinFreeBytes: 1000, Tick: 10 * time.Millisecond})
	now, random := time.Now(), rand.NewChaCha8([32]byte{})
	for i := range keys {
		m := message.Message{Key: fmt.Sprint(i), ID: message.NextID(now, 0), Expires: now.Add(time.Hour), Payload: make([]byte, size)}
		random.Read(m.Payload) // Random bytes do not compress.
		if err := s.Append(t.Context(), []store.Entry{{Message: m}})[0]; err != nil {
			t.Fatal(err)
		}
		mustAppendChain(t, s, now, fmt.Sprint(i, "/small"), 50, time.Hour)
	}
	deleteKeys := func(from, to int) {
		for i := from; i < to; i++ {
			if _, err := s.Delete(t.Context(), fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	usedBytes := func() int64 {
		free, capacity := s.Space()
		return capacity - free
	}
	// A compaction rewrites all messages. With the race detector, writing them can take minutes.
	timeout := testkit.WaitTimeout + 2*time.Since(now)
	awaitUsedBelow := func(limit int64) {
		t.Helper()
		began := time.Now()
		if !testkit.PollFor(timeout, func() bool { return usedBytes() < limit }) {
			t.Fatalf("the files have %d bytes after %v, want fewer than %d", usedBytes(), timeout, limit)
		}
		t.Logf("the space was freed after %v of the allowed %v", time.Since(began), timeout)
	}

	// While space is low, the store compacts all tables. That moves them to the lowest level.
	disk.free.Store(999)
	testkit.Eventually(t, "space is low", func() bool { return s.Healthy() != nil })
	deleteKeys(0, keys/8)
	awaitUsedBelow(keys * size * 15 / 16)
	disk.free.Store(1000)
	testkit.Eventually(t, "the store has room", func() bool { return s.Healthy() == nil })

	deleteKeys(keys/8, keys*3/4)
	const left = keys / 4 * size
	awaitUsedBelow(3 * left)
}
