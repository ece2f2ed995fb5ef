package wake_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// rooms is a running Service for several keys, in which one step can fail for the key "bad".
type rooms struct {
	*wake.Service
	store   *memory.Store
	members []string      // of every key
	latency time.Duration // for each thousand members that the notifier reads

	mu       sync.Mutex
	badStep  string
	notified []string // the key of each call of Notify
}

var errBadKey = errors.New("the data of the key is damaged")

func (r *rooms) start(t *testing.T) {
	r.store = memory.New(memory.Config{})
	r.Service = wake.New(wake.Config{
		Store: r.store, StoreTimeout: time.Second, Readers: 1, Now: time.Now, Nodes: peers.Single{Name: "n1"}, Log: slog.New(slog.DiscardHandler),
		Positions: func(_ context.Context, keys []string) ([][]positions.UserPosition, error) {
			return make([][]positions.UserPosition, len(keys)), r.check("positions", keys...)
		},
	})
	r.SetNotifier(r)
	var running sync.WaitGroup
	running.Go(func() { r.Run(t.Context()) })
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

func (r *rooms) Users(ctx context.Context, key string) ([]string, error) {
	time.Sleep(r.latency * time.Duration(len(r.members)/1000))
	return r.members, errors.Join(r.check("users", key), ctx.Err())
}

func (r *rooms) Notify(_ context.Context, key string, _ []wake.Notification) error {
	if err := r.check("notify", key); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notified = append(r.notified, key)
	return nil
}

// push stores a message in each key, with deadlines that share one store item.
func (r *rooms) push(t *testing.T, keys ...string) {
	var deadlines []message.Deadline
	for _, key := range keys {
		m := message.Message{Key: key, ID: message.NextID(time.Now(), 0), Payload: []byte("1"), Expires: time.Now().Add(time.Hour)}
		deadlines = append(deadlines, message.Deadline{Key: key, ID: m.ID, Delay: time.Second})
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
	for _, step := range []string{"positions", "users", "notify"} {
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

func TestLargeRoomIsNotifiedOnceHoweverLongItTakes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rooms{latency: 5 * time.Second}
		for i := range 5000 {
			r.members = append(r.members, fmt.Sprintf("%0200d", i))
		}
		r.start(t)
		r.push(t, "large")
		r.expectAfter(t, time.Minute, "large")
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
