package gateway

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/testkit"
)

func TestPoolLimitsConcurrentJobs(t *testing.T) {
	t.Parallel()
	const limit, jobs = 3, 50
	p := newPool(limit)
	var now, peak, done atomic.Int64
	started := make(chan struct{}, jobs)
	gate := make(chan struct{})
	var all sync.WaitGroup
	all.Add(jobs)
	for range jobs {
		p.Run(func() {
			defer all.Done()
			peak.Store(max(peak.Load(), now.Add(1)))
			started <- struct{}{}
			<-gate
			now.Add(-1)
			done.Add(1)
		})
	}
	for range limit {
		<-started
	}
	if n := len(started); n != 0 || now.Load() != limit {
		t.Errorf("%d jobs run at once, want %d", now.Load(), limit)
	}
	close(gate)
	all.Wait()
	p.Stop()
	if done.Load() != jobs || peak.Load() > limit {
		t.Errorf("%d of %d jobs were run, at most %d at once, want %d", done.Load(), jobs, peak.Load(), limit)
	}
}

func TestFullOrStoppedPoolRejectsJobs(t *testing.T) {
	t.Parallel()
	p := newPool(1)
	started, gate := make(chan struct{}), make(chan struct{})
	p.Run(func() {
		close(started)
		<-gate
	})
	<-started
	ran := new(atomic.Int64)
	for i := range maxQueuedJobs {
		if !p.Run(func() { ran.Add(1) }) {
			t.Fatalf("job %d was refused", i)
		}
	}
	if p.Run(func() {}) {
		t.Errorf("a job was taken with %d waiting", maxQueuedJobs)
	}
	stopped := make(chan struct{})
	go func() {
		p.Stop()
		close(stopped)
	}()
	testkit.Eventually(t, "the pool stops", func() bool { return isStopped(p) })
	close(gate)
	<-stopped
	if p.Run(func() {}) || ran.Load() != 0 {
		t.Errorf("%d jobs that waited were run after the stop, or a new one was taken", ran.Load())
	}
}

// However many slow jobs one address has, the jobs of another address run at once. In the end all
// jobs have run and the pool has no state left of them.
func TestSlowJobsOfOneAddressDelayNoOther(t *testing.T) {
	t.Parallel()
	p := newPool(poolWorkers)
	defer p.Stop()
	gate, ran := make(chan struct{}), make(chan struct{})
	var slow sync.WaitGroup
	slow.Add(10 * poolWorkers)
	for range 10 * poolWorkers {
		p.RunFor(fair.Address{1}, func() {
			<-gate
			slow.Done()
		})
	}
	p.RunFor(fair.Address{2}, func() { close(ran) })
	select {
	case <-ran:
	case <-time.After(20 * time.Second):
		t.Error("a job of another address does not run")
	}
	close(gate)
	slow.Wait()
	p.Stop()
	if p.shares != nil || p.postponed.Len() != 0 {
		t.Errorf("%v have shares, %d jobs wait, when all have run", p.shares, p.postponed.Len())
	}
}

func isStopped(p *pool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stopped
}

func TestIdleWorkersAreReusedAndThenEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPool(poolWorkers)
		ran := 0
		for range 3 {
			for range 10 {
				p.Run(func() { ran++ })
				synctest.Wait()
			}
			if n := p.Workers(); n != 1 {
				t.Errorf("%d workers after jobs in sequence, want 1", n)
			}
			time.Sleep(2 * workerLinger)
			if n := p.Workers(); n != 0 {
				t.Errorf("%d workers are left without jobs", n)
			}
		}
		p.Run(func() { ran++ })
		synctest.Wait()
		p.Stop()
		if ran != 31 || p.Workers() != 0 {
			t.Errorf("%d of 31 jobs have run, and %d workers are left after stop", ran, p.Workers())
		}
	})
}
