package presence

import (
	"context"
	"sync"
)

// sharedQueries lets equal queries share their work. When a room reconnects, every member asks for
// the same list. Only one run of a query is in progress at a time, and all callers that arrive
// meanwhile share the next run. No caller gets the result of a run that began before its call, so a
// client always finds itself in a room that it has joined.
type sharedQueries struct {
	mu sync.Mutex
	// next has an entry for each query in progress. The value is the query's next run, or nil if no
	// caller waits for one. The map needs no limit, because the callers limit their concurrent
	// queries.
	next map[Query]*queryRun
}

type queryRun struct {
	done chan struct{} // closed when the following fields are set
	page Page
	err  error
}

// do returns the result of run(q), or the error of ctx. The function "run" must have a time limit.
func (s *sharedQueries) do(ctx context.Context, q Query, run func(Query) (Page, error)) (Page, error) {
	s.mu.Lock()
	r, isRunning := s.next[q]
	if r == nil {
		r = &queryRun{done: make(chan struct{})}
	}
	if s.next == nil {
		s.next = map[Query]*queryRun{}
	}
	s.next[q] = r
	if !isRunning {
		go s.runAll(q, run)
	}
	s.mu.Unlock()
	select {
	case <-r.done:
		return r.page, r.err
	case <-ctx.Done():
		return Page{}, ctx.Err()
	}
}

// runAll runs q until no caller waits for it.
func (s *sharedQueries) runAll(q Query, run func(Query) (Page, error)) {
	for r := s.takeNext(q); r != nil; r = s.takeNext(q) {
		r.page, r.err = run(q)
		close(r.done)
	}
}

func (s *sharedQueries) takeNext(q Query) *queryRun {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.next[q]
	s.next[q] = nil
	if r == nil {
		delete(s.next, q)
	}
	return r
}
