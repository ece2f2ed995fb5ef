package streams

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
	"gopush/internal/base/pace"
	"gopush/internal/base/parallel"
	"gopush/internal/feature/events"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// A stream that can expire or be abandoned has an entry in a set of items that is ordered by time.
// Appends do not move the entry. When it is due, the leader checks the stream, and files the entry
// under the stream's next deadline. The old entry is removed last, so any node can take over.
const (
	dueSet = "streams:due"

	scanInterval = time.Second
	scanItems    = 256
	maxChecks    = 32 // concurrent checks
	// retryDelay postpones the entry of a stream whose check has failed, so that it delays no others.
	retryDelay = 2 * time.Second
	// creationTime is how long a stream may take to appear after its entry was added.
	creationTime = time.Minute
)

// SchedulerConfig configures a Scheduler. All fields but AppendEvents are required.
type SchedulerConfig struct {
	Items store.Items
	Nodes peers.Nodes
	// AppendEvents stores events for the backend; see events.Log.Append. It is nil if events are off.
	AppendEvents func(ctx context.Context, events ...events.Event) error
	Timeout      time.Duration // limits each check, and each call of the store
	Now          func() time.Time
	Log          *slog.Logger
}

// A Checker applies the deadlines of a stream; see Service.Check.
type Checker interface {
	Check(ctx context.Context, key string) (st State, next time.Time, err error)
}

// A Scheduler closes the streams whose writers have timed out, tells the backend about them, and
// removes the streams that have expired.
type Scheduler struct {
	cfg                 SchedulerConfig
	streams             Checker // set by Run
	abandoned, failures atomic.Int64
	warnings            pace.Throttle
}

// NewScheduler returns a Scheduler. Call Run to start it.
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
}

func dueName(at time.Time, key string) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(max(at.UnixMilli(), 0)))) + key
}

func (e *dueEntry) item() store.Item {
	value := binary.BigEndian.AppendUint64(nil, uint64(e.added.UnixMilli()))
	// The time is rounded up, so that the stream's deadline has passed when the entry is due.
	return store.Item{Set: dueSet, Name: dueName(e.at.Add(time.Millisecond-1), e.key), Value: binary.BigEndian.AppendUint64(value, uint64(e.reported))}
}

func parseDueEntry(it *store.Item) (e dueEntry, ok bool) {
	if len(it.Name) <= 8 || len(it.Value) < 16 {
		return e, false
	}
	number := func(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }
	return dueEntry{it.Name[8:], time.UnixMilli(number([]byte(it.Name))), time.UnixMilli(number(it.Value)), number(it.Value[8:])}, true
}

// Add implements Config.Schedule.
func (s *Scheduler) Add(ctx context.Context, key string, at time.Time) error {
	e := dueEntry{key: key, at: at, added: s.cfg.Now()}
	return s.cfg.Items.PutItems(ctx, []store.Item{e.item()})
}

// Run checks the streams that are due while this node is the leader. It returns when ctx ends.
func (s *Scheduler) Run(ctx context.Context, streams Checker) {
	s.streams = streams
	peers.Lead(ctx, s.cfg.Nodes, events.Key, peers.Duty{Work: s.work, StandBy: func(context.Context) time.Duration { return scanInterval }})
}

// work checks the first streams that are due, and returns the time until more may be due.
func (s *Scheduler) work(ctx context.Context) (pause time.Duration) {
	pause, err := s.checkDue(ctx)
	if err != nil {
		s.noteFailure(ctx, err)
		return scanInterval
	}
	return pause
}

func (s *Scheduler) checkDue(ctx context.Context) (pause time.Duration, err error) {
	now := s.cfg.Now()
	listCtx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	items, err := s.cfg.Items.ListItems(listCtx, dueSet, "", dueName(now.Add(scanInterval), ""), scanItems)
	if err != nil || len(items) == 0 {
		return scanInterval, err
	}
	if e, ok := parseDueEntry(&items[0]); ok && e.at.After(now) {
		return e.at.Sub(now), nil
	}
	notDue := dueName(now.Add(time.Millisecond), "")
	items = slices.DeleteFunc(items, func(it store.Item) bool { return it.Name >= notDue })
	next := make([]store.Item, len(items))
	_ = parallel.Each(len(items), maxChecks, func(i int) error { // A failed check postpones its entry.
		if e, ok := parseDueEntry(&items[i]); ok && s.check(ctx, &e) {
			next[i] = e.item()
		}
		return nil
	})
	return 0, s.replace(ctx, items, slices.DeleteFunc(next, func(it store.Item) bool { return it.Set == "" }))
}

func (s *Scheduler) replace(ctx context.Context, old, next []store.Item) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	if len(next) > 0 {
		if err := s.cfg.Items.PutItems(ctx, next); err != nil {
			return err
		}
	}
	return s.cfg.Items.DeleteItems(ctx, old)
}

// check checks the stream of e, and reports whether it must be checked again. If so, it sets e.at to
// a time in the future.
func (s *Scheduler) check(ctx context.Context, e *dueEntry) (again bool) {
	checkCtx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	st, next, err := s.streams.Check(checkCtx, e.key)
	if st.Ending == Abandoned && st.ID != e.reported {
		err = cmp.Or(s.report(checkCtx, e, &st), err)
	}
	now := s.cfg.Now()
	switch {
	case errors.Is(err, ErrNotFound), errors.Is(err, ErrOrdinaryKey):
		e.at = now.Add(retryDelay)
		return now.Sub(e.added) < creationTime
	case err != nil:
		s.noteFailure(ctx, fmt.Errorf("check %q: %w", e.key, err))
		e.at = now.Add(retryDelay)
	case next.IsZero():
		return false
	case next.After(now):
		e.at = next
	default: // The clock of the key's owner is behind that of this node.
		e.at = now.Add(scanInterval)
	}
	return true
}

// report tells the backend that a stream was abandoned. If that is repeated, the event keeps its ID.
func (s *Scheduler) report(ctx context.Context, e *dueEntry, st *State) error {
	if s.cfg.AppendEvents != nil {
		err := s.cfg.AppendEvents(ctx, events.Event{
			ID: events.NewID("stream.abandoned", e.key, strconv.FormatInt(st.ID, 10)), Type: "stream.abandoned", Time: s.cfg.Now(),
			Fields: struct {
				Key       string `json:"key"`
				Size      int64  `json:"size"`
				LastWrite string `json:"last_write"`
			}{e.key, st.Size, events.FormatTime(st.Written)},
		})
		if err != nil {
			return err
		}
	}
	s.abandoned.Add(1)
	e.reported = st.ID
	return nil
}

func (s *Scheduler) noteFailure(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	if s.failures.Add(1); s.warnings.Allow(time.Minute) {
		s.cfg.Log.Warn("the writer timeouts and the expiry of streams are delayed", "err", err)
	}
}
