package versions

import (
	"cmp"
	"context"
	"time"

	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
)

const (
	pollInterval = time.Second
	// A job waits for its message, which a slow store may still write, but usually the push has
	// failed or was a duplicate. So jobs older than recentAge are visited once in that time, and
	// are dropped at maxJobAge.
	recentAge = time.Minute
	maxJobAge = 15 * time.Minute
	pageJobs  = 256

	failuresBeforeWarning = 10
)

// Run does the jobs that pushes have left, while this node is the leader. It returns when ctx ends.
func (s *Service) Run(ctx context.Context) {
	var completed time.Time // when all jobs were last visited
	failures := 0
	work := func(ctx context.Context) time.Duration {
		from := message.IDAt(s.cfg.Now().Add(-recentAge))
		if time.Since(completed) > recentAge {
			from, completed = 0, time.Now()
		}
		if err := s.DoJobs(ctx, from); err == nil || ctx.Err() != nil {
			failures = 0
		} else {
			completed = time.Time{}
			if failures++; failures == failuresBeforeWarning {
				s.cfg.Log.Warn("replaced messages may be removed late", "err", err)
			}
		}
		return pollInterval
	}
	peers.Lead(ctx, s.cfg.Nodes, jobSet, peers.Duty{Work: work, StandBy: func(context.Context) time.Duration {
		completed = time.Time{}
		return pollInterval
	}})
}

// DoJobs removes the versions that messages from the given ID on have replaced.
func (s *Service) DoJobs(ctx context.Context, id int64) (failure error) {
	for from := encodeID(id); from != ""; {
		var err error
		from, err = s.doPage(ctx, from)
		failure = cmp.Or(failure, err)
	}
	return failure
}

// doPage does one page of jobs, and returns the name at which the next page begins, or "".
func (s *Service) doPage(ctx context.Context, from string) (next string, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	items, err := s.cfg.Store.ListItems(ctx, jobSet, from, "", pageJobs)
	if err != nil || len(items) == 0 {
		return "", err
	}
	if len(items) == pageJobs {
		next = store.NameAfter(items[pageJobs-1].Name)
	}
	const keyAt = idBytes + seriesBytes
	jobs, oldest := map[string][]record{}, encodeID(message.IDAt(s.cfg.Now().Add(-maxJobAge)))
	var outdated []store.Item
	for _, it := range items {
		if name := it.Name; len(name) > keyAt {
			jobs[name[keyAt:]] = append(jobs[name[keyAt:]], record{id: decodeID(name), series: name[idBytes:keyAt]})
		}
		if it.Name < oldest {
			outdated = append(outdated, it)
		}
	}
	if err := s.settleAll(ctx, jobs); err != nil || len(outdated) == 0 {
		return next, err
	}
	return next, s.cfg.Store.DeleteItems(ctx, outdated)
}
