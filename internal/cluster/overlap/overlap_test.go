package overlap_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster/overlap"
	"gopush/internal/store"
)

// process is a node in simulated time.
type process struct {
	lastSeen                                             atomic.Pointer[time.Time]
	hasSuccessor, isStoreDown, isOverlapping, hasClients atomic.Bool
	resyncs, closes, holds, reloads, tokenChecks         atomic.Int64
}

func (p *process) EndOverlap(quietSince time.Time) bool {
	return p.lastSeen.Load().Before(quietSince) && p.isOverlapping.Swap(false)
}

func (p *process) IsOverlapping() bool { return p.isOverlapping.Load() }
func (p *process) HasSuccessor() bool  { return p.hasSuccessor.Load() }

func (p *process) resync(context.Context) error {
	if p.isStoreDown.Load() {
		return store.ErrUnavailable
	}
	p.resyncs.Add(1)
	return nil
}

func start(t *testing.T) *process {
	p := new(process)
	p.lastSeen.Store(new(time.Time))
	go overlap.Run(t.Context(), overlap.Config{
		Others: p, Resync: p.resync, Log: slog.New(slog.DiscardHandler),
		HasClients:     p.hasClients.Load,
		HoldDepartures: func(time.Duration) { p.holds.Add(1) },
		ReloadPages:    func() { p.reloads.Add(1) },
		CheckTokens:    func(context.Context) { p.tokenChecks.Add(1) },
		CloseClients:   func(context.Context) { p.closes.Add(1) },
	})
	return p
}

func expectWithin(t *testing.T, d time.Duration, calls *atomic.Int64, want int64) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if got := calls.Swap(0); got != want {
		t.Errorf("there were %d calls in %v, want %d", got, d, want)
	}
}

func TestStoreIsPolledOnlyAroundAnOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t)
		expectWithin(t, time.Hour, &p.resyncs, 0)
		p.lastSeen.Store(new(time.Now()))
		p.isOverlapping.Store(true)
		expectWithin(t, 5*time.Second, &p.resyncs, 5)

		// The last pass must not be lost in an outage that outlasts the overlap.
		p.isStoreDown.Store(true)
		expectWithin(t, time.Hour, &p.resyncs, 0)
		p.isStoreDown.Store(false)
		expectWithin(t, time.Hour, &p.resyncs, 1)
		expectWithin(t, 0, &p.reloads, 1)
		expectWithin(t, 0, &p.tokenChecks, 1)
		if p.isOverlapping.Load() {
			t.Error("the overlap has not ended after the last pass")
		}
	})
}

func TestClientsAreAskedToReconnectAFewTimesInEachOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t)
		for range 2 {
			p.hasSuccessor.Store(false)
			expectWithin(t, time.Hour, &p.closes, 0)
			p.hasSuccessor.Store(true)
			expectWithin(t, 9*time.Second, &p.closes, 0)
			expectWithin(t, time.Second, &p.closes, 1)
			expectWithin(t, time.Hour, &p.closes, 4)
			expectWithin(t, 0, &p.holds, 10+20+40+80+160)
		}
	})
}

func TestClientsThatStayOnTheOldProcessAreNotReportedAsOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t)
		p.hasSuccessor.Store(true)
		p.hasClients.Store(true)
		expectWithin(t, time.Hour, &p.holds, 3600)
		expectWithin(t, 0, &p.closes, 5)
		p.hasClients.Store(false)
		expectWithin(t, time.Hour, &p.holds, 0)
	})
}
