package webpush

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/feature/events"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// A queue holds the jobs of one push service or app, in the order in which they are due.
type queue struct {
	service  pushService // for an app, only the name is set
	set      string
	browsers *browserProvider // nil for an app
	stats    *stats
	added    chan struct{} // capacity 1; signals that this node has added jobs
	health   health
	// oldestDue is the due time, in Unix milliseconds, of the oldest job that waits for a free
	// worker. It is 0 if no job waits.
	oldestDue atomic.Int64

	// Only runQueue uses the following fields.
	active map[string]bool // the names of the jobs in progress
	ended  chan string     // receives the name of a job when its worker has ended
}

const (
	// maxActiveJobs limits the jobs of one queue that are in progress. Further jobs wait in the
	// store.
	maxActiveJobs = 128
	// pollInterval is how often the leader looks for jobs that have become due.
	pollInterval = time.Second
	// restartInterval is how often the leader returns to the front of a queue that it cannot empty.
	// A new job may have been stored before those that it has already started.
	restartInterval = 5 * time.Second
)

func newQueue(set string, service pushService, st *stats, log *slog.Logger) *queue {
	return &queue{
		service: service, set: set, stats: st, added: make(chan struct{}, 1),
		health: health{service: service, log: log.With("service", service.name)}, active: map[string]bool{}, ended: make(chan string, maxActiveJobs),
	}
}

// runQueue works on the jobs of q while this node is the leader. It returns when ctx and all its
// workers have ended.
func (s *Service) runQueue(ctx context.Context, q *queue) {
	if q.browsers != nil {
		defer q.browsers.client.CloseIdleConnections()
	}
	from, restarted := "", time.Now()
	rest := func() time.Duration {
		from = ""
		q.oldestDue.Store(0)
		return pollInterval
	}
	peers.Lead(ctx, s.cfg.Nodes, events.Key, peers.Duty{
		Work: func(ctx context.Context) time.Duration {
			if p, _ := s.providerOf(q); p == nil {
				return rest()
			}
			if from == "" || time.Since(restarted) > restartInterval {
				from, restarted = "", time.Now()
			}
			if from = s.startJobs(ctx, q, from); from == "" {
				return rest()
			}
			return 0
		},
		StandBy: func(context.Context) time.Duration {
			q.health.reset()
			return rest()
		},
		Wake: q.added,
	})
	for range q.active {
		<-q.ended
	}
}

// startJobs reads one page of the jobs that are due, beginning at the given item name, and starts a
// worker for each job. It waits while all workers are busy. It returns the name at which the next
// page begins, or "" if there is none.
func (s *Service) startJobs(ctx context.Context, q *queue, from string) (next string) {
	// Remove the ended jobs from q.active only before reading the store. A job that ends during the
	// read may still be in the result, and q.active must then keep it from being started again.
	for len(q.ended) > 0 {
		delete(q.active, <-q.ended)
	}
	readCtx, cancel := s.withStoreTimeout(ctx)
	defer cancel()
	items, err := s.cfg.Store.ListItems(readCtx, q.set, from, endOfPrefix(timeName(time.Now())), pageSize)
	if err != nil {
		s.noteError(ctx, err)
		return ""
	}
	if len(items) == pageSize {
		next = store.NameAfter(items[pageSize-1].Name)
	}
	for _, it := range slices.DeleteFunc(items, func(it store.Item) bool { return q.active[it.Name] }) {
		if len(q.active) == maxActiveJobs {
			q.oldestDue.Store(parseTimeName(it.Name))
			delete(q.active, <-q.ended)
		}
		if ctx.Err() != nil || !s.cfg.Nodes.Leads(events.Key) {
			return ""
		}
		q.active[it.Name] = true
		go func() {
			sleep.For(ctx, s.work(ctx, q, it))
			q.ended <- it.Name
		}()
	}
	return next
}
