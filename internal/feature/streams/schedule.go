package streams

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
	"gopush/internal/base/parallel"
	"gopush/internal/feature/events"
	"gopush/internal/feature/jobs"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// A stream that can expire or be abandoned has an entry in a set of items that is ordered by time.
// Appends do not move the entry. When it is due, the leader checks the stream, and files the entry
// under the stream's next deadline. The old entry is removed last, so any node can take over.
const (
	dueSet = "streams:due"

	scanInterval = jobs.PollInterval
	pageItems    = 256
	overdueAfter = time.Minute
	maxChecks    = 32 // concurrent checks
	// retryDelay is the time between two checks of a stream that does not exist yet.
	retryDelay = 2 * time.Second
	// creationTime is how long a stream may take to appear after its entry was added.
	creationTime = time.Minute
)

// SchedulerConfig configures a Scheduler. All fields but AppendEvents are required.
type SchedulerConfig struct {
	Items store.Items
	Nodes peers.Nodes
	// AppendEvents stores events for the backend; see events.Log.Append. It is nil if events are
	// off.
	AppendEvents func(ctx context.Context, events ...events.Event) error
	Timeout      time.Duration // limits each check, and each call of the store
	Now          func() time.Time
}

// A Checker applies the deadlines of a stream; see Service.Check.
type Checker interface {
	Check(ctx context.Context, key string, workingSince time.Time, overdue func(*State) error) (st State, next time.Time, err error)
}

// A Scheduler closes the streams whose writers have timed out, reports them to the backend, and
// removes the streams that have expired.
type Scheduler struct {
	cfg                 SchedulerConfig
	streams             Checker // set by Serve
	outages             outageWatch
	abandoned, failures atomic.Int64
}

// NewScheduler returns a Scheduler. Call Serve to start it.
func NewScheduler(cfg SchedulerConfig) *Scheduler { return &Scheduler{cfg: cfg} }

// Register registers the metrics of s.
func (s *Scheduler) Register(reg prometheus.Registerer) {
	metric.Counter(reg, "gopush_streams_abandoned_total", "Streams that were closed by their writer timeout. The leader counts them.", &s.abandoned)
	metric.Counter(reg, "gopush_streams_check_failures_total", "Failed attempts to apply the writer timeout or the expiry of streams. The leader tries again.", &s.failures)
}

// dueEntry says when a stream must be checked.
type dueEntry struct {
	key      string
	at       time.Time
	added    time.Time // when the stream was about to be created
	reported int64     // the State.ID of the stream that has been reported as abandoned, or 0
	// overdue is saved before the stream is closed as abandoned, and is kept until that has been
	// reported. So the event is not lost if the stream is deleted first. Its ID is 0 if there is
	// none.
	overdue abandonment
}

// abandonment holds the facts of the event stream.abandoned.
type abandonment struct {
	id, size int64 // as in State
	written  time.Time
}

func abandonmentOf(st *State) abandonment { return abandonment{st.ID, st.Size, st.Written} }

// code handles the fields that are not in the name of the item.
func (e *dueEntry) code(c *codec) {
	c.time(&e.added)
	c.number(&e.reported)
	c.number(&e.overdue.id)
	c.number(&e.overdue.size)
	c.time(&e.overdue.written)
}

func (e *dueEntry) item() store.Item {
	var value codec
	e.code(&value)
	// The time is rounded up, so that the stream's deadline has passed when the entry is due.
	return store.Item{Set: dueSet, Name: jobs.Millis.Prefix(e.at.Add(time.Millisecond-1)) + e.key, Value: value.out}
}

func parseDueEntry(it *store.Item) (e dueEntry, ok bool) {
	if len(it.Name) <= 8 {
		return e, false
	}
	e.key, e.at = it.Name[8:], jobs.Millis.Due(it.Name)
	value := codec{isReading: true, in: string(it.Value)}
	e.code(&value)
	return e, !value.failed
}

// Add implements Config.Schedule.
func (s *Scheduler) Add(ctx context.Context, key string, at time.Time) error {
	e := dueEntry{key: key, at: at, added: s.cfg.Now()}
	return s.cfg.Items.PutItems(ctx, []store.Item{e.item()})
}

// Serve makes the runner check the streams that are due.
func (s *Scheduler) Serve(runner *jobs.Runner, streams Checker) {
	s.streams = streams
	runner.Add(jobs.Queue{
		Name: "streams", Set: dueSet, Leader: events.Key, Now: s.cfg.Now, Overdue: overdueAfter, Observe: s.observe,
		Handle: s.handlePage, PageSize: pageItems, MaxJobs: func() int { return 4 * pageItems },
	})
}

func (s *Scheduler) observe(err error) {
	if err != nil {
		s.failures.Add(1)
	}
	s.outages.noteCall(&s.cfg, err)
}

// handlePage checks streams one by one, because each check goes to the owner of its key.
func (s *Scheduler) handlePage(ctx context.Context, p *jobs.Page) error {
	defer func() { s.outages.noteProgress(s.cfg.Now()) }()
	return parallel.Each(len(p.Jobs), maxChecks, func(i int) error {
		j := p.Jobs[i]
		e, ok := parseDueEntry(&j.Item)
		if !ok {
			return nil
		}
		again, err := s.check(ctx, &e)
		if again {
			j.Next = []store.Item{e.item()}
		}
		if err != nil {
			s.failures.Add(1)
			j.Keep, j.Err = true, fmt.Errorf("check %q: %w", e.key, err)
		}
		return nil
	})
}

// check checks the stream of e, and reports whether it must be checked again. If so, it sets e.at
// to a time in the future, unless the check has failed.
func (s *Scheduler) check(ctx context.Context, e *dueEntry) (again bool, err error) {
	checkCtx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	began := s.cfg.Now()
	st, next, err := s.streams.Check(checkCtx, e.key, s.outages.since(), func(st *State) error { return s.noteOverdue(checkCtx, e, st) })
	if err == nil || isNotFound(err) {
		err = cmp.Or(s.settle(checkCtx, e, &st), err)
	}
	now := s.cfg.Now()
	if err == nil && now.Sub(began) > scanInterval {
		s.outages.sawSlowCheck.Store(true)
	}
	switch {
	case isNotFound(err):
		e.at = now.Add(retryDelay)
		return now.Sub(e.added) < creationTime, nil
	case err != nil:
		return true, err
	case next.IsZero():
		return false, nil
	case next.After(now):
		e.at = next
	default: // The key's owner waits for a second check, or its clock is behind that of this node.
		e.at = now.Add(scanInterval)
	}
	return true, nil
}

// noteOverdue saves in e that the stream st is about to be closed as abandoned.
func (s *Scheduler) noteOverdue(ctx context.Context, e *dueEntry, st *State) error {
	if err := s.settle(ctx, e, st); err != nil {
		return err
	}
	e.overdue = abandonmentOf(st)
	return s.cfg.Items.PutItems(ctx, []store.Item{e.item()})
}

// settle reports the abandoned streams of e, given the key's present stream. The argument "st" is
// zero if there is none.
func (s *Scheduler) settle(ctx context.Context, e *dueEntry, st *State) error {
	if e.overdue.id != 0 && e.overdue.id != st.ID { // The overdue stream no longer exists.
		if err := s.report(ctx, e, e.overdue); err != nil {
			return err
		}
	}
	if st.Ending == Abandoned && st.ID != e.reported {
		return s.report(ctx, e, abandonmentOf(st))
	}
	e.overdue = abandonment{} // If it was set, the writer has returned just in time.
	return nil
}

// report stores the event for an abandoned stream. If that is repeated, the event keeps its ID.
func (s *Scheduler) report(ctx context.Context, e *dueEntry, a abandonment) error {
	e.overdue = a
	if s.cfg.AppendEvents != nil {
		err := s.cfg.AppendEvents(ctx, events.Event{
			ID: events.NewID("stream.abandoned", e.key, strconv.FormatInt(a.id, 10)), Type: "stream.abandoned", Time: s.cfg.Now(),
			Fields: struct {
				Key       string `json:"key"`
				Size      int64  `json:"size"`
				LastWrite string `json:"last_write"`
			}{e.key, a.size, events.FormatTime(a.written)},
		})
		if err != nil {
			return err
		}
	}
	s.abandoned.Add(1)
	e.reported, e.overdue = a.id, abandonment{}
	return nil
}
