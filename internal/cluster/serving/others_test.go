package serving

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/store"
)

// slowStore needs a second to list its leases, and ignores writes.
type slowStore struct {
	store.Leases
	list  []store.Lease
	err   error
	reads int
}

func (s *slowStore) ListLeases(context.Context) (store.LeaseList, error) {
	s.reads++
	time.Sleep(time.Second)
	return store.LeaseList{Leases: s.list}, s.err
}

func (*slowStore) RenewLease(context.Context, store.Lease, time.Duration) error { return nil }

func TestListOfOthersIsCompleteAfterReadOrWithLease(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name                string
		renewalErr, readErr error
		isHeld, want        bool
	}{
		{name: "the store answers", want: true},
		{name: "the read fails", readErr: errNoAnswer},
		{name: "the renewal has failed", renewalErr: errNoAnswer},
		{name: "the read fails during the lease", readErr: errNoAnswer, isHeld: true, want: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := New(Config{Store: &slowStore{err: row.readErr}})
			if row.renewalErr != nil {
				l.storeErr.Store(&row.renewalErr)
			}
			if row.isHeld {
				l.term.ends.Store(int64(time.Hour))
			}

			if _, got := l.Others(t.Context()); got != row.want {
				t.Errorf("%s: the list is complete: %t, want %t", row.name, got, row.want)
			}
		})
	}
}

func TestCallerSharesOnlyReadsThatAreNewEnough(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name             string
		readAt, failedAt time.Duration // from the time of the call
		readErr          error
		wantReads        int
	}{
		{"a read began after the call", 1, -1, nil, 0},
		{"a read began before the call", -1, -1, nil, 1},
		{"a read failed after the call", -1, 1, errNoAnswer, 0},
		{"a read failed before the call", -1, -1, errNoAnswer, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := new(slowStore)
			l := New(Config{Store: s})
			l.reads.lastBegan = time.Now().Add(row.readAt)
			l.reads.failedAt = time.Now().Add(row.failedAt)
			l.reads.lastErr = row.readErr

			_ = l.Refresh(t.Context())
			if s.reads != row.wantReads {
				t.Errorf("%s: there were %d reads, want %d", row.name, s.reads, row.wantReads)
			}
		})
	}
}

func TestOnlyTheFirstReadDropsARecordOfTheSamePlace(t *testing.T) {
	t.Parallel()
	for _, hasReadBefore := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := new(slowStore)
			l := New(Config{Store: s, Place: "here"})
			if hasReadBefore {
				_ = l.Refresh(t.Context())
			}

			other := record{Process: cluster.Process{Name: "a", Instance: "a"}, Place: "here"}
			s.list = []store.Lease{other.lease(idPrefix + "a")}
			if others, _ := l.Others(t.Context()); (len(others) == 1) != hasReadBefore {
				t.Errorf("Others() = %v; there was an earlier read: %t", others, hasReadBefore)
			}
		})
	}
}

// A read may return the ended record of an earlier lease of this process.
func TestEndedRecordEndsOnlyItsOwnLease(t *testing.T) {
	t.Parallel()
	for _, beginsNewLease := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := new(slowStore)
			self := cluster.Process{Name: "a", Instance: "a"}
			l := New(Config{Store: s, Self: self})
			l.term.ends.Store(int64(time.Hour))
			s.list = []store.Lease{record{Process: self, Ended: true}.lease(l.own.currentID())}

			var reading sync.WaitGroup
			reading.Go(func() { _ = l.Refresh(t.Context()) })
			synctest.Wait()
			if beginsNewLease {
				l.own.chooseID()
			}
			reading.Wait()

			if got := l.IsHeld(); got != beginsNewLease {
				t.Errorf("IsHeld() = %t, want %t", got, beginsNewLease)
			}
		})
	}
}

func TestWatchlistReportsEachWriteOnce(t *testing.T) {
	t.Parallel()
	w := &New(Config{}).others
	var lastRead time.Time
	for _, step := range []struct {
		name   string
		record record
		want   int
	}{
		{"the first read", record{Counter: 1}, 0},
		{"no change", record{Counter: 1}, 0},
		{"a renewal", record{Counter: 2}, 1},
		{"the end", record{Counter: 2, Ended: true}, 1},
		{"the same end", record{Counter: 2, Ended: true}, 0},
	} {
		written := w.update(map[string]record{"a": step.record}, lastRead)
		if len(written) != step.want {
			t.Errorf("%s: update() = %v, want %d records", step.name, written, step.want)
		}
		lastRead = time.Now()
	}
}

func TestProcessWithoutStoreJudgesNoOtherProcess(t *testing.T) {
	t.Parallel()
	l := New(Config{Timeout: time.Minute})
	l.others.update(map[string]record{"a": {Timeout: time.Minute}}, time.Time{})
	l.storeErr.Store(new(errNoAnswer))

	if got := l.Active(); got != nil {
		t.Errorf("Active() = %v, want none", got)
	}
	if got, _ := l.Answer(t.Context(), "unknown"); !slices.Equal(got, []string{"1m0s"}) {
		t.Errorf("Answer() about an unknown record = %q, want a whole timeout", got)
	}
}

func TestProcessWithTwoRecordsIsListedOnce(t *testing.T) {
	t.Parallel()
	w := &New(Config{}).others
	r := record{Process: cluster.Process{Instance: "a"}}
	w.update(map[string]record{"first": r, "second": r}, time.Time{})
	if got := w.all(); len(got) != 1 {
		t.Errorf("all() = %v, want one process", got)
	}
}

func TestRecordThatIsWrittenAfterItsEndHasNotEnded(t *testing.T) {
	t.Parallel()
	w := &New(Config{}).others
	w.end("a", record{Counter: 5})
	for counter, want := range map[uint64]bool{4: true, 5: true, 6: false} {
		if got := w.hasEnded("a", record{Counter: counter}); got != want {
			t.Errorf("with the counter %d, hasEnded() = %t, want %t", counter, got, want)
		}
	}
}
