package notify

import (
	"context"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/store"
)

// After a batch has failed, its queries are repeated one by one. These constants limit the
// concurrency and the duration of the repetition.
const (
	maxSingleCalls = 32
	maxSingleTime  = 2 * time.Second
)

// A BatchFunc returns one answer for each query, or fails as a whole. It must set its own timeout.
type BatchFunc[Q, A any] func(ctx context.Context, queries []Q) ([]A, error)

// Isolate calls f for all queries. If that fails, it repeats them one by one, so that the damaged
// data of one key does not delay the other keys of a page.
func Isolate[Q, A any](ctx context.Context, queries []Q, f BatchFunc[Q, A]) []store.Result[A] {
	results := make([]store.Result[A], len(queries))
	if len(queries) == 0 {
		return results
	}
	answers, err := f(ctx, queries)
	if err == nil {
		for i := range answers {
			results[i].Value = answers[i]
		}
		return results
	}
	began := time.Now()
	_ = parallel.Each(len(queries), maxSingleCalls, func(i int) error {
		if len(queries) == 1 || time.Since(began) > maxSingleTime {
			results[i].Err = err
		} else {
			results[i] = Isolate(ctx, queries[i:i+1], f)[0]
		}
		return nil
	})
	return results
}

// Combine returns a function that answers a single query. When the jobs of a page call that
// function concurrently, their queries are passed to f as one batch. So the jobs share round trips,
// although the code of each job is sequential.
func Combine[Q, A any](f BatchFunc[Q, A]) func(context.Context, Q) (A, error) {
	c := &store.Combiner[Q, A]{MaxCalls: 1, Timeout: time.Hour}
	c.Call = func(ctx context.Context, queries []Q) []store.Result[A] { return Isolate(ctx, queries, f) }
	return c.Do
}
