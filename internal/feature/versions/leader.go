package versions

import (
	"context"
	"sync"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/store"
)

const (
	// A job waits for its message, which a slow store may still write, but usually the push has
	// failed or was a duplicate. So jobs older than recentAge are visited once in that time, and
	// are dropped at maxJobAge.
	recentAge = time.Minute
	maxJobAge = 15 * time.Minute
	pageJobs  = 256
)

// Serve adds a queue to the runner for the jobs that gopush 0.5.0 or a deletion has left unfinished.
func (s *Service) Serve(runner *jobs.Runner) {
	w := &worker{service: s}
	runner.Add(jobs.Queue{
		Name: "versions", Set: jobSet, Leader: jobSet, Times: jobs.MessageIDs, Now: s.cfg.Now,
		Handle: w.handlePage, PageSize: pageJobs, Overdue: maxJobAge + 2*recentAge,
	})
}

// A worker remembers which of the old jobs it has visited in the present round.
type worker struct {
	service *Service

	mu        sync.Mutex
	began     time.Time       // of the round
	isVisited map[string]bool // by name
}

// handlePage settles the jobs of a page. It tells the runner to keep the jobs that are younger than
// maxJobAge, because settleJobs itself deletes the jobs that it finishes.
func (w *worker) handlePage(ctx context.Context, p *jobs.Page) error {
	w.mu.Lock()
	if time.Since(w.began) > recentAge {
		w.began, w.isVisited = time.Now(), map[string]bool{}
	}
	var wanted []store.Item
	for _, j := range p.Jobs {
		age := w.service.cfg.Now().Sub(jobs.MessageIDs.Due(j.Name))
		j.Keep = age < maxJobAge
		if !j.Keep || !w.isVisited[j.Name] {
			wanted = append(wanted, j.Item)
		}
		if age > recentAge {
			w.isVisited[j.Name] = true
		}
	}
	w.mu.Unlock()
	if err := w.service.settleJobs(ctx, wanted); err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, j := range p.Jobs {
			j.Keep, j.Err = true, err
			delete(w.isVisited, j.Name)
		}
	}
	return nil
}

func (s *Service) settleJobs(ctx context.Context, items []store.Item) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	const keyAt = idBytes + seriesBytes
	byKey := map[string][]record{}
	for _, it := range items {
		if name := it.Name; len(name) > keyAt {
			byKey[name[keyAt:]] = append(byKey[name[keyAt:]], record{id: decodeID(name), series: name[idBytes:keyAt]})
		}
	}
	return s.settleAll(ctx, byKey)
}
