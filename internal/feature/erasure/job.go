package erasure

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
)

// An open erasure has these items. The version of each is job.Began.
//
//	set            name           value
//	erasure:jobs   USER           the job
//	erasure:jobs   USER 0xff KEY  none; the key is a room, in which the user may have been woken
//	erasure:queue  TIME USER      none; this timer makes the leader resume the job
//
// A timer is written before its job and deleted after it, so no job is without a timer.
const (
	jobSet        = "erasure:jobs"
	timerSet      = "erasure:queue"
	roomSeparator = "\xff" // UTF-8 has no such byte.
)

// A job is the erasure of one user. The store keeps its exported fields as JSON.
type job struct {
	Began  int64  `json:"began"` // in Unix microseconds
	Due    int64  `json:"due"`   // the time of its timer, in Unix milliseconds
	Cutoff cutoff `json:"cutoff"`
	// IsHandedOver means that the cutoff is final. It is false while a request works on the job.
	// After a failed request, it stays false until the leader has stopped the waiting pushes.
	IsHandedOver bool     `json:"handed_over,omitempty"`
	Done         []string `json:"done,omitempty"`  // the names of the finished steps
	After        string   `json:"after,omitempty"` // the key after which walkKeys continues
	// AwaitsIndex means that eraseUnindexedKeys must visit the user's keys again, because the index
	// was incomplete or a node did not answer during eraseKeys.
	AwaitsIndex bool `json:"awaits_index,omitempty"`

	// The other fields describe the present attempt.
	user        string
	isInRequest bool
	hasReturned bool      // a node has accepted a credential of the user since the ban
	pauseAt     time.Time // when walkKeys must pause
	positions   int       // how many were deleted
	missing     []string  // the nodes that have not answered
	err         error     // the failures of steps
	delay       error     // why a step that has not failed is still open
}

func (j *job) isOpen() bool { return j.err != nil || j.delay != nil }

// A cutoff divides the data that an erasure deletes from later data. Features order their data by
// time, by message ID or by version, so the cutoff has a bound for each. The data at the cutoff
// itself is deleted.
type cutoff struct {
	Time     time.Time `json:"time"`
	ID       int64     `json:"id"`       // a message ID; it may be ahead of Time
	Schedule int64     `json:"schedule"` // see schedule.Service.LastVersion
}

// noCutoff returns a cutoff that is after all data.
func noCutoff() cutoff {
	return cutoff{Time: time.UnixMilli(store.NeverMilli), ID: math.MaxInt64, Schedule: math.MaxInt64}
}

// newCutoff returns the cutoff for the present.
func (s *Service) newCutoff(ctx context.Context) (cutoff, error) {
	now := s.cfg.Now()
	id := max(message.IDAt(now), s.cfg.Keys.Position())
	version, err := s.cfg.Schedules.LastVersion(ctx)
	return cutoff{Time: now, ID: id, Schedule: version}, err
}

func (j *job) item() store.Item {
	value, _ := json.Marshal(j) // A job can always be encoded.
	return store.Item{Set: jobSet, Name: j.user, Version: j.Began, Value: value}
}

func (j *job) timer() store.Item {
	return store.Item{Set: timerSet, Name: jobs.Millis.Prefix(time.UnixMilli(j.Due)) + j.user, Version: j.Began}
}

func userOfTimer(name string) string {
	return name[min(len(name), len(jobs.Millis.Prefix(time.Time{}))):]
}

// load returns the job of each user, or nil for a user who has none. A damaged job has err set.
func (s *Service) load(ctx context.Context, users ...string) ([]*job, error) {
	items, err := s.cfg.Items.GetItems(ctx, jobSet, users)
	if err != nil {
		return nil, err
	}
	found := make([]*job, len(users))
	for i, it := range items {
		if it == nil {
			continue
		}
		found[i] = &job{user: it.Name, Began: it.Version}
		if err := json.Unmarshal(it.Value, found[i]); err != nil {
			found[i].err = fmt.Errorf("the stored erasure of %.64q is damaged, so repeat its request: %w", it.Name, err)
		}
	}
	return found, nil
}

// IsPending reports whether an erasure of user is open.
func (s *Service) IsPending(ctx context.Context, user string) (bool, error) {
	found, err := s.load(ctx, user)
	return err == nil && found[0] != nil, err
}

// create stores a new job for user. It also returns the open job that it has replaced, or nil.
func (s *Service) create(ctx context.Context, user string) (j, replaced *job, err error) {
	found, err := s.load(ctx, user)
	if err != nil {
		return nil, nil, err
	}
	j = &job{user: user, Began: s.cfg.Now().UnixMicro()}
	replaced = found[0]
	if replaced != nil {
		j.Began = max(j.Began, replaced.Began+1) // Another node's clock may be ahead.
		j.Due = replaced.Due
	}
	if j.Cutoff, err = s.newCutoff(ctx); err != nil {
		return nil, nil, err
	}
	return j, replaced, s.save(ctx, j, s.cfg.Now().Add(takeOverAfter))
}

// cancel undoes create.
func (s *Service) cancel(ctx context.Context, j, replaced *job) error {
	if replaced == nil {
		return s.remove(ctx, j)
	}
	replaced.Began, replaced.Due = j.Began, j.Due
	return s.save(ctx, replaced, s.nextPass())
}

// save stores j, and moves its timer to the given time. It works in a full store.
func (s *Service) save(ctx context.Context, j *job, due time.Time) error {
	oldDue, oldTimer := j.Due, j.timer()
	j.Due = due.UnixMilli()
	for _, it := range []store.Item{j.timer(), j.item()} {
		if err := s.cfg.Items.PutItems(store.WithReserve(ctx), []store.Item{it}); err != nil {
			return err
		}
	}
	if oldDue == 0 || oldDue == j.Due {
		return nil
	}
	return s.cfg.Items.DeleteItems(ctx, []store.Item{oldTimer})
}

// remove deletes the items of j, but not those of a later erasure of its user.
func (s *Service) remove(ctx context.Context, j *job) error {
	isOwn := func(it *store.Item) bool { return it.Version <= j.Began }
	if _, err := itemsearch.Delete(ctx, s.cfg.Items, j.rooms(), nil, isOwn); err != nil {
		return err
	}
	if err := s.cfg.Items.DeleteItems(ctx, []store.Item{{Set: jobSet, Name: j.user, Version: j.Began}}); err != nil {
		return err
	}
	return s.cfg.Items.DeleteItems(ctx, []store.Item{j.timer()})
}

// rooms selects the items that noteRooms writes. The name of each item is the span's From, followed
// by a key.
func (j *job) rooms() store.Span {
	return store.Span{Set: jobSet, From: j.user + roomSeparator, To: j.user + roomSeparator + "\xff"}
}

// noteRooms stores the keys in which the user has positions or Web Push subscriptions. The search
// for wake-ups needs these keys, and may run after that data has been deleted.
func (s *Service) noteRooms(ctx context.Context, j *job) error {
	withPositions, err := s.cfg.Positions.KeysOf(ctx, j.user)
	if err != nil {
		return err
	}
	withBrowsers, err := s.cfg.Devices.KeysOf(ctx, j.user)
	if err != nil {
		return err
	}
	for keys := range slices.Chunk(append(withPositions, withBrowsers...), keysPerPage) {
		items := make([]store.Item, len(keys))
		for i, key := range keys {
			items[i] = store.Item{Set: jobSet, Name: j.rooms().From + key, Version: j.Began}
		}
		if err := s.cfg.Items.PutItems(store.WithReserve(ctx), items); err != nil {
			return err
		}
	}
	return nil
}
