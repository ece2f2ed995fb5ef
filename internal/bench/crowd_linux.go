package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// crowd coordinates all subscribers of a run. They are served by one worker in this process, or by
// several workers in child processes. Only one goroutine at a time may give orders and wait for
// their results.
//
//	crowd ── order ──> worker ── sockets ── server
//	  ^──── report ───────┘
type crowd struct {
	plan     plan
	workers  []member
	patience time.Duration
	progress func(report) // receives the current totals a few times per second
	orders   int          // number of orders given so far
	size     int          // target number of connections

	mu      sync.Mutex
	latest  []report // each worker's latest report, with its last Outcome
	err     error    // first error of any worker
	through func(int)
	waiting func(total report) bool // condition that until waits for, or nil
	came    chan struct{}           // signaled when the condition holds or a worker fails
}

// member is a worker in this process or in a child process.
type member interface {
	order(order) error
	close() error // stops the worker and waits for it
}

// errStalled means that a wait ended because there was no more progress.
var errStalled = errors.New("nothing comes any more")

// crowd starts enough workers for the given number of connections. It opens no connections yet.
func (c *Config) crowd(ctx context.Context, p plan, connections int) (*crowd, error) {
	var err error
	if p.Parts, err = c.processes(connections); err != nil {
		return nil, err
	}
	crowd := &crowd{
		plan: p, patience: cmp.Or(c.Patience, patience), latest: make([]report, p.Parts),
		through: func(int) {}, progress: func(report) {}, came: make(chan struct{}, 1),
	}
	for p.Part = range p.Parts {
		part := p.Part
		m, err := c.member(ctx, p, func(r report) { crowd.note(part, r) })
		if err != nil {
			return nil, errors.Join(err, crowd.close())
		}
		crowd.workers = append(crowd.workers, m)
	}
	return crowd, nil
}

// processes returns the number of workers for the connections. Unless the number is configured, it
// follows from the limit of file descriptors.
func (c *Config) processes(connections int) (int, error) {
	if c.Processes > 0 {
		return c.Processes, nil
	}
	const others = 500 // descriptors reserved for other uses
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return 0, fmt.Errorf("getrlimit: %w", err)
	}
	each := max(1, int(min(limit.Cur, math.MaxInt32))-others)
	return max(1, (connections+each-1)/each), nil
}

// member starts a worker. A single worker runs in this process.
func (c *Config) member(ctx context.Context, p plan, tell func(report)) (member, error) {
	if p.Parts == 1 {
		return newGoroutine(ctx, p, tell)
	}
	return newChild(ctx, c.Binary, p, tell)
}

func (c *crowd) close() error {
	var all []error
	for _, m := range c.workers {
		all = append(all, m.close())
	}
	return errors.Join(all...)
}

// note records the report of a worker. It runs on the goroutine that delivers the report.
func (c *crowd) note(part int, r report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Outcome == nil {
		r.Outcome = c.latest[part].Outcome // Churn can cause more reports after the outcome.
	}
	c.latest[part] = r
	if r.Err != "" && c.err == nil {
		c.err = errors.New(r.Err)
	}
	total := c.total()
	c.through(total.Through)
	if c.err != nil || c.waiting != nil && c.waiting(total) {
		c.waiting = nil
		select {
		case c.came <- struct{}{}:
		default:
		}
	}
}

// follow registers through, which then receives the number of messages that have reached all their
// subscribers since this call. It returns the number reached before the call. through runs on the
// workers' goroutines.
func (c *crowd) follow(through func(int)) (base int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	base = c.total().Through
	c.through = func(n int) { through(n - base) }
	return base
}

// total combines the latest reports of all workers. The caller must hold c.mu.
func (c *crowd) total() report {
	total := c.latest[0]
	for _, r := range c.latest[1:] {
		total.Done = min(total.Done, r.Done)
		total.Subscribed += r.Subscribed
		total.Arrived += r.Arrived
		total.Moves += r.Moves
		if c.plan.Shared {
			total.Through = min(total.Through, r.Through)
		} else {
			total.Through += r.Through
		}
	}
	return total
}

// standing returns the current totals and the first error of any worker.
func (c *crowd) standing() (report, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.total(), c.err
}

// until waits until done returns true. It returns errStalled if there is no progress for
// c.patience, the error of a worker that fails, or the cause of ctx if ctx ends.
func (c *crowd) until(ctx context.Context, done func(total report) bool) error {
	c.mu.Lock()
	select { // Discard a signal left by an earlier wait.
	case <-c.came:
	default:
	}
	last := c.total()
	if c.err != nil || done(last) {
		defer c.mu.Unlock()
		return c.err
	}
	c.waiting = done
	c.mu.Unlock()
	look := time.NewTicker(tellEvery)
	defer look.Stop()
	for deadline := time.Now().Add(c.patience); ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.came:
			_, err := c.standing()
			return err
		case now := <-look.C:
			total, _ := c.standing()
			c.progress(total)
			if total.Subscribed > last.Subscribed || total.Arrived > last.Arrived {
				last.Subscribed, last.Arrived = max(last.Subscribed, total.Subscribed), total.Arrived
				deadline = now.Add(c.patience) // Reconnects do not count as progress.
			} else if now.After(deadline) {
				return errStalled
			}
		}
	}
}

// do gives an order to all workers and waits until they have completed it.
func (c *crowd) do(ctx context.Context, o order) error {
	c.orders++
	o.Number = c.orders
	o.Rate /= float64(len(c.workers))
	for part, m := range c.workers {
		if o.Do == grow { // This worker has the connections part, part+parts, … below size.
			o.Connections = (c.size - part + len(c.workers) - 1) / len(c.workers)
		}
		if err := m.order(o); err != nil {
			return err
		}
	}
	return c.until(ctx, func(total report) bool { return total.Done == o.Number })
}

// grow opens connections until there are n, and waits until all are subscribed. It opens at most
// rate per second; 0 means no limit.
func (c *crowd) grow(ctx context.Context, n int, rate float64) error {
	c.size = n
	if err := c.do(ctx, order{Do: grow, Rate: rate}); err != nil {
		total, _ := c.standing()
		return fmt.Errorf("subscribe %d connections, %d did: %w", n, total.Subscribed, err)
	}
	return nil
}

// end counts the lost messages and returns the counts of all workers. last holds the number of
// messages pushed to each key. If last is nil, losses are not counted.
func (c *crowd) end(ctx context.Context, last []int64) (outcome, error) {
	all := newOutcome()
	if err := c.do(ctx, order{Do: end, Last: last}); err != nil {
		return all, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.latest {
		all.add(r.Outcome)
	}
	return all, nil
}
