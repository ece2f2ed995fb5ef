package gateway

import (
	"sync"
	"time"

	"gopush/internal/base/fair"
)

const (
	poolWorkers = 96 // maximum number of concurrent jobs, for all loops together
	// maxQueuedJobs is the maximum number of queued jobs. Clients whose jobs do not fit into the
	// queue are disconnected and must retry.
	maxQueuedJobs = 1 << 16

	// networkWorkers replaces poolWorkers if the store is reached over a network. Workers then
	// mostly wait for answers, and the store's client sends their calls together. With a round trip
	// of 5 ms, one address can make 100,000 calls a second, which is more than Redis can answer.
	networkWorkers = 768

	// workerLinger is how long an idle worker waits for another job. Reusing a worker pays off,
	// because growing the stack of a new goroutine costs about as much as the rest of a read.
	workerLinger = 100 * time.Millisecond
)

// pool runs jobs that would block a loop, such as store reads and token checks.
//
//	RunFor ─┬─ the address uses less than its share ─> jobs ─> workers
//	        └─ postponed ─ one of its jobs has ended ───^
type pool struct {
	MaxWorkers int // maximum number of workers; never changed
	wg         sync.WaitGroup

	mu      sync.Mutex
	jobs    []func() // guarded by mu
	running int      // number of workers; guarded by mu
	stopped bool     // guarded by mu

	idle    []chan func() // one channel per idle worker, the most recent one last; guarded by mu
	reaping bool          // a timer is running that will call stopIdleWorkers; guarded by mu

	// shares counts, for each address, its jobs that are running or queued in p.jobs. It is guarded
	// by mu.
	shares    map[fair.Address]int
	postponed fair.Queue[func()] // jobs of addresses that have used up their share; guarded by mu
}

func newPool(limit int) *pool { return &pool{MaxWorkers: limit} }

// maxPerAddress returns how many workers one address may use. The remaining workers are left for
// other addresses, so that slow jobs of one address never delay the others.
func (p *pool) maxPerAddress() int { return max(p.MaxWorkers*2/3, 1) }

// Run queues job for a worker, and starts a worker if necessary. It returns false if the queue is
// full or p has been stopped. The job does not run in that case.
func (p *pool) Run(job func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.add(job)
}

// add is like Run, but the caller must hold mu.
func (p *pool) add(job func()) bool {
	if p.stopped || len(p.jobs)+p.postponed.Len() >= maxQueuedJobs {
		return false
	}
	if n := len(p.idle) - 1; n >= 0 {
		p.idle[n] <- job
		p.idle = p.idle[:n]
		return true
	}
	p.jobs = append(p.jobs, job)
	if p.running < p.MaxWorkers {
		p.running++
		p.wg.Go(p.work)
	}
	return true
}

// RunFor is like pool.Run for a job of a client with the given address. The job waits while that
// address uses its full share of the workers.
func (p *pool) RunFor(from fair.Address, job func()) bool {
	shared := func() {
		job()
		p.finishJobOf(from)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.shares[from] >= p.maxPerAddress() && !p.stopped && len(p.jobs)+p.postponed.Len() < maxQueuedJobs {
		p.postponed.Add(from, shared)
		return true
	}
	if !p.add(shared) {
		return false
	}
	p.shares = with(p.shares, from, p.shares[from]+1)
	return true
}

// finishJobOf is called when a job of an address has finished. It queues the next postponed job of
// that address.
func (p *pool) finishJobOf(from fair.Address) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if next, ok := p.postponed.NextOf(from); ok {
		// No worker needs to be woken, because the calling worker looks for its next job now.
		p.jobs = append(p.jobs, next)
		return
	}
	p.shares[from]--
	if p.shares[from] == 0 {
		p.shares = without(p.shares, from)
	}
}

// work runs jobs until there are none.
func (p *pool) work() {
	wake := make(chan func(), 1)
	for job := p.next(wake); job != nil; job = p.next(wake) {
		job()
	}
}

// next returns a worker's next job, or nil if the worker must exit. If no job is queued, next
// waits for a while to receive one on the worker's channel "wake".
func (p *pool) next(wake chan func()) func() {
	p.mu.Lock()
	if len(p.jobs) > 0 {
		job := p.jobs[0]
		p.jobs[0] = nil // The backing array may live long, so drop the reference.
		p.jobs = p.jobs[1:]
		p.mu.Unlock()
		return job
	}
	p.jobs = nil
	if p.stopped {
		p.running--
		p.mu.Unlock()
		return nil
	}
	if !p.reaping {
		p.reaping = true
		time.AfterFunc(workerLinger, p.stopIdleWorkers)
	}
	p.idle = append(p.idle, wake)
	p.mu.Unlock()
	return <-wake
}

// stopIdleWorkers makes the idle workers exit.
func (p *pool) stopIdleWorkers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, wake := range p.idle {
		close(wake)
	}
	p.running -= len(p.idle)
	p.idle, p.reaping = nil, false
}

// Workers returns the number of workers.
func (p *pool) Workers() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(p.running)
}

// Stop discards the queued jobs and waits for the running ones to finish.
func (p *pool) Stop() {
	p.mu.Lock()
	p.stopped, p.jobs, p.postponed = true, nil, fair.Queue[func()]{}
	p.mu.Unlock()
	p.stopIdleWorkers()
	p.wg.Wait()
}
