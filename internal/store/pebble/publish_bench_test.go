//go:build unix

package pebble_test

import (
	"context"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/store/pebble"
)

// BenchmarkPublish pushes 128-byte messages. Each publisher waits for the acknowledgement before
// its next push. The differences between the variants show the cost of each part of a stored push.
// The variants are: unstored, a store that does nothing, pebble without syncs, and pebble. The
// metric cpu-µs/op covers the whole process, including the publishers.
func BenchmarkPublish(b *testing.B) {
	for _, variant := range []struct {
		name   string
		expire time.Duration
		open   func(b *testing.B, d *syncCountingDisk) store.Store
	}{
		{"unstored", 0, openDiscardStore},
		{"stored, discarded", time.Hour, openDiscardStore},
		{"stored, not synced", time.Hour, func(b *testing.B, d *syncCountingDisk) store.Store {
			d.skipsSyncs = true
			return openOn(b, d)
		}},
		{"stored", time.Hour, openOn},
	} {
		for _, load := range []struct{ publishers, keys int }{{1, 1}, {64, 64}, {256, 256}, {64, 1}} {
			b.Run(fmt.Sprintf("%s/%d publishers/%d keys", variant.name, load.publishers, load.keys), func(b *testing.B) {
				d := &syncCountingDisk{FS: vfs.Default}
				h, s := runHub(b, variant.open(b, d))
				for k := range load.keys {
					if _, _, _, err := h.Subscribe(s, keyName(k), 1); err != nil {
						b.Fatal(err)
					}
				}
				pushFrom(b, h, d, load.publishers, func(p, _ int) []message.Push {
					return []message.Push{{Key: keyName(p % load.keys), Payload: make([]byte, 128), Expire: variant.expire}}
				})
			})
		}
	}
}

// BenchmarkPublishMany pushes 1000 messages per call, each to a different key. It uses either the
// same 1000 keys, or cycles through 20,000 keys, which is more than the store caches.
func BenchmarkPublishMany(b *testing.B) {
	for _, c := range []struct {
		name   string
		expire time.Duration
		keys   int
	}{
		{"unstored", 0, 1000},
		{"stored", time.Hour, 1000},
		{"stored, of many keys", time.Hour, 20_000},
	} {
		b.Run(c.name, func(b *testing.B) {
			d := &syncCountingDisk{FS: vfs.Default}
			h, _ := runHub(b, openOn(b, d))
			names, payload, from := make([]string, c.keys), make([]byte, 128), 0
			for i := range names {
				names[i] = keyName(i)
			}
			pushFrom(b, h, d, 1, func(_, left int) []message.Push {
				pushes := make([]message.Push, min(left, 1000))
				for i := range pushes {
					pushes[i] = message.Push{Key: names[(from+i)%c.keys], Payload: payload, Expire: c.expire}
				}
				from += len(pushes)
				return pushes
			})
		})
	}
}

// pushFrom pushes b.N messages from concurrent publishers. The callback returns the next pushes of
// a publisher, given the publisher's index and the number of messages left.
func pushFrom(b *testing.B, h *channel.Hub, d *syncCountingDisk, publishers int, next func(p, left int) []message.Push) {
	b.ReportAllocs()
	b.ResetTimer()
	synced, busy, cpu := d.syncs.Load(), d.busy.Load(), processCPU(b)
	var left atomic.Int64
	left.Store(int64(b.N))
	var running sync.WaitGroup
	for p := range publishers {
		running.Go(func() {
			for {
				n := left.Load()
				if n <= 0 {
					return
				}
				pushes := next(p, int(n))
				left.Add(-int64(len(pushes)))
				for _, r := range h.Publish(context.Background(), pushes) {
					if r.Err != nil {
						b.Error(r.Err)
						return
					}
				}
			}
		})
	}
	running.Wait()
	b.StopTimer()
	b.ReportMetric(float64((processCPU(b)-cpu).Nanoseconds())/1e3/float64(b.N), "cpu-µs/op")
	if n := d.syncs.Load() - synced; n > 0 {
		b.ReportMetric(float64(b.N)/float64(n), "messages/sync")
		b.ReportMetric(100*float64(d.busy.Load()-busy)/float64(b.Elapsed()), "%syncing")
	}
}

// runHub runs a hub on s until b ends. The returned sink discards all messages.
func runHub(b *testing.B, s store.Store) (*channel.Hub, channel.SinkID) {
	h, err := channel.Open(context.Background(), channel.Config{Store: s, Node: "n"})
	if err != nil {
		b.Fatal(err)
	}
	sink := h.Attach(nopSink{})
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { h.Run(ctx) })
	b.Cleanup(func() {
		stop()
		running.Wait()
		s.Close()
	})
	return h, sink
}

func openOn(b *testing.B, d *syncCountingDisk) store.Store {
	s, err := pebble.Open(pebble.Config{Dir: b.TempDir(), FS: d, MaxStoredPerKey: 1000})
	if err != nil {
		b.Fatal(err)
	}
	return s
}

// openDiscardStore returns a store that keeps nothing.
func openDiscardStore(*testing.B, *syncCountingDisk) store.Store {
	return discardStore{memory.New(memory.Config{})}
}

type discardStore struct{ *memory.Store }

func (discardStore) Append(_ context.Context, entries []store.Entry) []error {
	return make([]error, len(entries))
}

// syncCountingDisk counts the syncs of the journal.
type syncCountingDisk struct {
	vfs.FS
	skipsSyncs bool // syncs are counted but not performed
	syncs      atomic.Int64
	busy       atomic.Int64 // time spent in syncs, in ns
}

func (d *syncCountingDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.wrapJournal(name)(d.FS.Create(name, c))
}

func (d *syncCountingDisk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.wrapJournal(to)(d.FS.ReuseForWrite(from, to, c))
}

func (d *syncCountingDisk) wrapJournal(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err == nil && path.Ext(name) == ".log" {
			f = &journalFile{f, d}
		}
		return f, err
	}
}

type journalFile struct {
	vfs.File
	disk *syncCountingDisk
}

func (f *journalFile) Sync() error     { return f.sync(f.File.Sync) }
func (f *journalFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f *journalFile) sync(do func() error) error {
	f.disk.syncs.Add(1)
	if f.disk.skipsSyncs {
		return nil
	}
	began := time.Now()
	defer func() { f.disk.busy.Add(int64(time.Since(began))) }()
	return do()
}

// processCPU returns the CPU time that the process has used.
func processCPU(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
