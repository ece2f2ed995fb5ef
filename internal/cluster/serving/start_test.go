package serving

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/store"
)

func TestProcessHasNoticedAfterItsSecondWrite(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name     string
		started  int64 // 0 in a cluster
		counters []uint64
		want     bool
	}{
		{"no write", 1, []uint64{5, 5}, false},
		{"one write", 1, []uint64{5, 6}, false},
		{"two writes", 1, []uint64{5, 6, 7}, true},
		{"the store returns to an older state", 1, []uint64{5, 7, 5}, true},
		{"a node of a cluster", 0, []uint64{5}, true},
	} {
		noticed := notices{}
		for _, counter := range row.counters {
			noticed.update([]record{{Started: row.started, Counter: counter}})
		}
		if got := noticed.isComplete(); got != row.want {
			t.Errorf("%s: isComplete() = %t, want %t", row.name, got, row.want)
		}
	}
}

func TestSearchForRunningProcessEndsWithItsContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &slowStore{list: []store.Lease{record{Process: cluster.Process{Name: "a"}}.lease(idPrefix + "a")}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		New(Config{Store: s, Timeout: time.Minute}).FindRunning(ctx)
		if s.reads != 1 {
			t.Errorf("there were %d reads, want 1", s.reads)
		}
	})
}

func TestWaitForNoticeEndsWithItsContextOrAfterOneLease(t *testing.T) {
	t.Parallel()
	for limit, want := range map[time.Duration]time.Duration{time.Second: time.Second, time.Minute: MinTimeout} {
		synctest.Test(t, func(t *testing.T) {
			l := New(Config{})
			l.others.overlap.notePredecessor()
			l.storeErr.Store(new(errNoAnswer))
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()

			began := time.Now()
			if got := l.AwaitNotice(ctx); got || time.Since(began) != want {
				t.Errorf("AwaitNotice() = %t after %v, want false after %v", got, time.Since(began), want)
			}
		})
	}
}

func TestPredecessorThatEndsItsRecordBeginsNoOverlap(t *testing.T) {
	t.Parallel()
	l := New(Config{})
	l.search.first = map[string]record{"a": {Counter: 1}}
	l.noteRunning(map[string]record{"a": {Counter: 2, Ended: true}})
	if l.IsOverlapping() {
		t.Error("IsOverlapping() = true, want false")
	}
}
