package acme

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// watchedItems counts the reads of a store, and can make them fail.
type watchedItems struct {
	store.Items
	reads atomic.Int64
	err   error
}

func (w *watchedItems) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	w.reads.Add(1)
	if w.err != nil {
		return nil, w.err
	}
	return w.Items.GetItems(ctx, set, names)
}

func newItems(t *testing.T) *watchedItems {
	s := memory.New(memory.Config{})
	t.Cleanup(func() { s.Close() })
	return &watchedItems{Items: s}
}

// open returns a manager whose orders fail without using the network, because its URL is invalid.
func open(t *testing.T, items store.Items) *Manager {
	return Open(t.Context(), Config{Domain: "push.gopush.test", Directory: "https://%", Items: items, Log: slog.New(slog.DiscardHandler)})
}

func runFor(t *testing.T, d time.Duration, managers ...*Manager) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	for _, m := range managers {
		go m.Run(ctx)
	}
	<-ctx.Done()
	synctest.Wait()
}

func TestNodesShareFiveAttemptsInTheFirstHour(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		items := newItems(t)
		nodes := []*Manager{open(t, items), open(t, items)}
		runFor(t, time.Hour, nodes...)
		for _, m := range nodes {
			if m.record.Failures != 5 || m.Err() == nil {
				t.Errorf("a node knows of %d failures and reports %v, want 5 and an error", m.record.Failures, m.Err())
			}
		}
	})
}

func TestFailingStoreCausesNoOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		items := newItems(t)
		items.err = store.ErrUnavailable
		m := open(t, items)
		runFor(t, time.Minute, m)
		if !m.record.Checked.IsZero() || !errors.Is(m.Err(), items.err) {
			t.Errorf("the record is %+v and the error is %v, want no attempt and the store's error", m.record, m.Err())
		}
	})
}

func TestLostRecordIsWrittenAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		items := newItems(t)
		m := open(t, items)
		runFor(t, 10*time.Second, m)
		items.Items = newItems(t)
		runFor(t, 10*time.Second, m)
		if got := open(t, items).record; got.Version != 1 || time.Since(got.Checked) != 20*time.Second {
			t.Errorf("the stored record is %+v, want that of the first attempt", got)
		}
	})
}

func TestHandshakesShareReadsButSeeANewChallenge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		items := newItems(t)
		ordering, asked := open(t, items), open(t, items)
		items.reads.Store(0)
		for range 100 {
			if _, err := asked.Challenge(); err != errNoChallenge {
				t.Fatalf("Challenge returns %v before an order", err)
			}
		}
		if err := ordering.shareChallenge(t.Context(), []byte(`{"identifier":{"type":"dns","value":"push.gopush.test"}}`)); err != nil {
			t.Fatal(err)
		}
		if _, err := asked.Challenge(); err != nil || items.reads.Load() != 2 {
			t.Errorf("Challenge returns %v after %d reads, want a certificate after 2", err, items.reads.Load())
		}
	})
}

func TestFullStoreDoesNotStopOrders(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		items := memory.New(memory.Config{MaxBytes: 1})
		defer items.Close()
		if err := items.PutItems(t.Context(), []store.Item{{Set: "filler"}}); err != nil || items.Healthy() == nil {
			t.Fatalf("the store is not full after a write with the error %v", err)
		}
		runFor(t, 10*time.Second, open(t, items))
		m := open(t, items)
		if err := m.shareChallenge(t.Context(), []byte("{}")); err != nil || m.record.Version != 1 {
			t.Errorf("sharing a challenge returns %v, and the record is %+v, want that of one attempt", err, m.record)
		}
	})
}
