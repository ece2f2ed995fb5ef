package records_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/gateway/records"
)

// The test is not parallel, because it counts allocations.
func TestQueryForOneUserDecodesNoRecordOfTheCrowd(t *testing.T) {
	cfg := records.Config{Dir: t.TempDir(), Now: newClock().Now}
	s := startStore(t, cfg)
	// The connections begin in a table, and most of them end in a log.
	const crowd = 2000
	for i := range uint64(crowd) {
		c := &records.Connection{ID: i + 1, Address: addrIPv6, User: fmt.Sprint("user", i)}
		s.Begin(c, &records.Subscription{Key: "room", From: int64(i % 2)})
		s.AddRead(c, "room", 4, 8)
	}
	s.close()
	s = startStore(t, cfg)
	for i := range uint64(crowd - 100) {
		s.End(i+1, &records.End{Reason: "peer_closed"}, records.Position{Key: "room"})
	}

	q := records.Query{Key: "room", User: "user7", Limit: 10}
	allocations := testing.AllocsPerRun(1, func() {
		found, _, err := s.Find(t.Context(), q, func(uint64) bool { return false })
		if err != nil || len(found) != 1 || found[0].Connection != 8 || found[0].Reason != "peer_closed" {
			t.Errorf("Find = %+v, %v, want the ended connection 8", found, err)
		}
		if reads, err := s.FindReads(t.Context(), q); err != nil || len(reads) != 1 {
			t.Errorf("FindReads = %+v, %v, want one read", reads, err)
		}
	})
	if allocations > crowd/10 {
		t.Errorf("the queries make %.0f allocations in a crowd of %d", allocations, crowd)
	}
}

// countingFS counts the bytes that are read with ReadAt.
type countingFS struct {
	vfs.FS
	read *atomic.Int64
}

type countingFile struct {
	vfs.File
	read *atomic.Int64
}

func (d countingFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(name, options...)
	return countingFile{f, d.read}, err
}

func (f countingFile) ReadAt(p []byte, offset int64) (int, error) {
	f.read.Add(int64(len(p)))
	return f.File.ReadAt(p, offset)
}

func TestQueryForOneUserSkipsMostOfTheLog(t *testing.T) {
	t.Parallel()
	const crowd = 8000
	disk := countingFS{vfs.NewMem(), new(atomic.Int64)}
	s := startStore(t, records.Config{Dir: "records", FS: disk, Now: newClock().Now})
	find := func(user string) []records.Record {
		found, _, err := s.Find(t.Context(), records.Query{Key: "room", User: user, Limit: 2 * crowd}, func(uint64) bool { return false })
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	for i := range uint64(2 * crowd) {
		if i < crowd {
			s.Begin(&records.Connection{ID: i + 1, User: fmt.Sprint("user", i)}, &records.Subscription{Key: "room"})
		} else {
			s.End(i-crowd+1, &records.End{Reason: "peer_closed"}, records.Position{Key: "room"})
		}
		if i%100 == 0 {
			find("nobody") // This writes a block.
		}
	}

	disk.read.Store(0)
	find("")
	whole := disk.read.Load()
	for _, i := range []uint64{0, 7, crowd / 2, crowd - 1} {
		disk.read.Store(0)
		found := find(fmt.Sprint("user", i))
		if len(found) != 1 || found[0].Connection != i+1 || found[0].Reason != "peer_closed" {
			t.Errorf("user %d has the records %+v, want one that has ended", i, found)
		}
		if read := disk.read.Load(); read > whole/5 {
			t.Errorf("the query for user %d has read %d of %d bytes", i, read, whole)
		}
	}
}
