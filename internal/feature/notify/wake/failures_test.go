package wake_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/send"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// rooms is a running Service for several keys, in which one step can fail for the key "bad".
type rooms struct {
	*wake.Service
	store   *memory.Store
	members []string      // of every key
	latency time.Duration // for each thousand users who are notified

	configure func(*wake.Config) // may be nil

	mu       sync.Mutex
	badStep  string
	notified []string // the key of each notification
	users    int      // in all notifications
	small    int      // the users in those that are small bulk work
}

var errBadKey = errors.New("the data of the key is damaged")

func (r *rooms) start(t *testing.T) {
	r.store = memory.New(memory.Config{})
	cfg := newConfig(r.store, r.readMembers, r)
	if r.configure != nil {
		r.configure(&cfg)
	}
	r.Service = wake.New(cfg)
	var running sync.WaitGroup
	running.Go(func() { cfg.Jobs.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		r.store.Close()
	})
}

func (r *rooms) check(step string, keys ...string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if step == r.badStep && slices.Contains(keys, "bad") {
		return errBadKey
	}
	return nil
}

func (*rooms) IsOn() bool { return true }

func (r *rooms) readMembers(key string) (audience.Page, error) {
	p := audience.Page{Members: map[string]int64{}}
	for _, user := range r.members {
		p.Members[user] = 0
		if key == "urgent" { // This key has only one member.
			break
		}
	}
	return p, r.check("members", key)
}

func (r *rooms) Notify(_ context.Context, all []send.Notification) error {
	for _, n := range all {
		time.Sleep(r.latency * time.Duration(len(n.Users)) / 1000)
		if err := r.check("notify", n.Key); err != nil {
			return err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range all {
		r.notified, r.users = append(r.notified, n.Key), r.users+len(n.Users)
		if n.Priority == message.SmallBulk {
			r.small += len(n.Users)
		}
	}
	return nil
}

// push stores a message in each key, with deadlines that share one store item.
func (r *rooms) push(t *testing.T, keys ...string) {
	r.pushWith(t, message.DefaultPriority(make([]message.Push, len(keys))), keys...)
}

func (r *rooms) pushWith(t *testing.T, priority message.Priority, keys ...string) {
	var deadlines []message.Deadline
	for _, key := range keys {
		info, err := r.store.Info(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		m := message.Message{Key: key, ID: message.NextID(time.Now(), info.Last), Prev: info.Last, Payload: []byte("1"), Expires: time.Now().Add(time.Hour)}
		deadlines = append(deadlines, message.Deadline{Key: key, ID: m.ID, Delay: time.Second, Priority: priority})
		if err := r.store.Append(t.Context(), []store.Entry{{Message: m}})[0]; err != nil {
			t.Fatal(err)
		}
	}
	if err := r.SaveDeadlines(t.Context(), deadlines); err != nil {
		t.Fatal(err)
	}
}

func (r *rooms) expectAfter(t *testing.T, d time.Duration, want ...string) {
	t.Helper()
	time.Sleep(d)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.notified, want) {
		t.Fatalf("Notify was called for %q, want %q", r.notified, want)
	}
}

func TestFailingKeyDoesNotBlockOtherKeys(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"members", "notify"} {
		synctest.Test(t, func(t *testing.T) {
			r := &rooms{members: []string{"ann"}, badStep: step}
			r.start(t)
			r.push(t, "bad", "together")
			r.expectAfter(t, 3*time.Second, "together")
			r.push(t, "later")
			r.expectAfter(t, time.Minute, "together", "later")
			if err := r.Stats.Err(); !errors.Is(err, errBadKey) {
				t.Errorf("while %s fails, Err() = %v, want the cause", step, err)
			}
			r.mu.Lock()
			r.badStep = ""
			r.mu.Unlock()
			r.expectAfter(t, 3*time.Second, "together", "later", "bad")
			if left, _ := r.store.CountItems(t.Context(), "wake:deadlines"); left != 0 || r.Stats.Err() != nil {
				t.Errorf("%d deadlines are left, and Err() = %v", left, r.Stats.Err())
			}
		})
	}
}

func TestLargeRoomIsNotifiedOnceAndDelaysNoOtherKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rooms{latency: 5 * time.Second}
		for i := range 5000 {
			r.members = append(r.members, fmt.Sprintf("%0200d", i))
		}
		r.start(t)
		r.push(t, "large")
		time.Sleep(2 * time.Second)
		r.push(t, "urgent")
		r.expectAfter(t, 1200*time.Millisecond, "urgent")
		r.expectUsersAfter(t, time.Minute, 5001)
	})
}

func TestRecordsOfLargeRoomsExpireSooner(t *testing.T) {
	t.Parallel()
	for members, want := range map[int]time.Duration{10: 24 * time.Hour, 240: time.Hour, 5000: 15 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			r := &rooms{}
			for i := range members {
				r.members = append(r.members, fmt.Sprint(i))
			}
			r.start(t)
			r.push(t, "room")
			time.Sleep(want)
			before, _ := r.Reports(t.Context(), "room", 0, math.MaxInt64)
			time.Sleep(time.Minute)
			if after, _ := r.Reports(t.Context(), "room", 0, math.MaxInt64); len(before) == 0 || len(after) > 0 {
				t.Errorf("a room of %d has %d records after %v, and %d a minute later", members, len(before), want, len(after))
			}
		})
	}
}

func (r *rooms) expectUsersAfter(t *testing.T, d time.Duration, want int) {
	t.Helper()
	time.Sleep(d)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.users != want {
		t.Errorf("%d users were notified, want %d", r.users, want)
	}
}

func TestBatchDelaysNoOtherKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rooms{members: []string{"ann"}, latency: 20 * time.Second}
		r.start(t)
		var keys []string
		for i := range 2000 {
			keys = append(keys, fmt.Sprint(i))
		}
		r.push(t, keys...)
		r.push(t, "urgent")
		r.expectAfter(t, 1500*time.Millisecond, "urgent")
		r.expectUsersAfter(t, time.Minute, 2001)
	})
}
