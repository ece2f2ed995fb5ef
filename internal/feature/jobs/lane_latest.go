package jobs

import (
	"cmp"
	"context"
	"slices"
	"sort"

	"gopush/internal/store"
)

// A campaign can occupy a bulk lane for many minutes. So that a large room or a second campaign
// need not wait for its end, the lane takes turns between its oldest jobs and the jobs of the
// latest request. It learns of the latter from Runner.Notice, and keeps their places only in
// memory. The jobs that it does not know in this way are served in the order of their times.

// maxArrivals limits lane.arrivals. Beyond it, those of the earliest requests are forgotten.
const maxArrivals = 512

// An arrival is the range of names of jobs that were stored together. It may include other jobs.
type arrival struct {
	from, to string
	recency  int64 // see Queue.Recency
}

// noteArrival remembers those of the items that are due in the fixed lane l. The caller holds
// queue.mu.
func (l *lane) noteArrival(items []store.Item) {
	q := l.queue
	begin, end := l.from, l.nameAfter(q.Now())
	var first string
	var last *store.Item
	for i := range items {
		it := &items[i]
		if it.Set != q.Set || it.Name < begin || it.Name >= end {
			continue
		}
		first = min(cmp.Or(first, it.Name), it.Name)
		if last == nil || it.Name > last.Name {
			last = it
		}
	}
	if last != nil {
		l.addArrival(arrival{first, store.NameAfter(last.Name), q.Recency(last)})
	}
}

// addArrival inserts a into l.arrivals. The caller holds queue.mu.
func (l *lane) addArrival(a arrival) {
	at := sort.Search(len(l.arrivals), func(i int) bool { return l.arrivals[i].recency > a.recency })
	l.arrivals = slices.Insert(l.arrivals, at, a)
	if len(l.arrivals) > maxArrivals {
		l.arrivals = slices.Delete(l.arrivals, 0, 1)
	}
}

// takeLatest removes and returns the latest arrival that extends beyond the name that the pass has
// reached. It reports whether there is one.
func (l *lane) takeLatest(reached string) (a arrival, ok bool) {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	for len(l.arrivals) > 0 && a.to <= reached {
		last := len(l.arrivals) - 1
		a, l.arrivals = l.arrivals[last], l.arrivals[:last]
	}
	a.from = max(a.from, reached)
	return a, a.from < a.to
}

// scanLatest starts some jobs of the latest request, which lie beyond the name that the pass has
// reached.
func (l *lane) scanLatest(ctx context.Context, reached string) (err error) {
	a, ok := l.takeLatest(reached)
	if !ok {
		return nil
	}
	l.isOutOfOrder = true
	a.from, err = l.scan(ctx, a.from, a.to)
	l.isOutOfOrder = false
	if err == nil && a.from < a.to {
		l.locked(func() { l.addArrival(a) })
	}
	return err
}
