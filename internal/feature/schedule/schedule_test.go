package schedule

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

func newPush(key, name, payload string) message.Push {
	return message.Push{Key: key, Payload: []byte(payload), Expire: time.Hour, Schedule: &message.Schedule{Name: name, Delay: time.Second}}
}

func mustPublish(t *testing.T, s *Service, pushes ...message.Push) {
	t.Helper()
	for i, r := range s.Publish(t.Context(), pushes) {
		if r.Err != nil {
			t.Fatalf("push %d: %v", i, r.Err)
		}
	}
}

func TestBatchIsAppliedInOrderAndLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "memory")
	s := w.newService(w.store, 0, w.append)
	first, repeat := newPush("k", "", "3"), newPush("k", "", "repeated")
	first.IdemKey, repeat.IdemKey = []byte("x"), []byte("x")
	mustPublish(t, s, newPush("k", "a", "cancelled"), message.Push{Key: "k", Schedule: &message.Schedule{Cancels: true}},
		newPush("k", "z", "1"), newPush("k", "b", "replaced"), newPush("k", "b", "2"), first, repeat)
	w.now = w.now.Add(time.Second)
	must(s.fireDue(t.Context()))
	if got := w.stored("k"); !slices.Equal(got, []string{"1", "2", "3"}) {
		t.Errorf("stored %q, want 1, 2 and 3", got)
	}
	if n := must(w.store.CountItems(t.Context(), jobSet)) + must(w.store.CountItems(t.Context(), entrySet)); n != 1 {
		t.Errorf("%d items remain, want only the counter", n)
	}
}

func TestFailingKeyDelaysNoOtherKey(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "memory")
	failures := map[string]error{"down": message.ErrUnreachable, "invalid": message.ErrTooLarge}
	s := w.newService(w.store, 0, func(p message.Push) error {
		if err := failures[string(p.Payload)]; err != nil {
			return err
		}
		return w.append(p)
	})
	for range pageJobs {
		mustPublish(t, s, newPush("down", "", "down"))
	}
	mustPublish(t, s, newPush("k", "", "invalid"), newPush("k", "", "valid"))
	w.now = w.now.Add(2 * overdueAfter)
	if s.work(t.Context()); !errors.Is(s.Stats.Err(), message.ErrUnreachable) {
		t.Errorf("Stats.Err() = %v, want the cause of the delay", s.Stats.Err())
	}
	s.work(t.Context())
	if got := w.stored("k"); !slices.Equal(got, []string{"valid"}) || s.Stats.Rejected.Load() != 1 {
		t.Errorf("stored %q and rejected %d, want the valid push and 1", got, s.Stats.Rejected.Load())
	}
	clear(failures)
	for range 2 {
		w.now = w.now.Add(postponement)
		s.work(t.Context())
	}
	if n := s.Stats.Pushed.Load(); n != pageJobs+1 || s.Stats.Err() != nil {
		t.Errorf("after the failure, pushed %d with the error %v, want %d", n, s.Stats.Err(), pageJobs+1)
	}
}

func TestListAndCancelCoverManyPages(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "memory")
	s := w.newService(w.store, 0, nil)
	for range 300 {
		mustPublish(t, s, newPush("k", "", ""), newPush("k2", "", ""))
	}
	after := ""
	for _, wantMore := range []bool{true, false} {
		pushes, more, err := s.List(t.Context(), "k", after, 150)
		if len(pushes) != 150 || more != wantMore || err != nil {
			t.Fatalf("List after %q = %d pushes, %v, %v; want 150, %v", after, len(pushes), more, err, wantMore)
		}
		after = pushes[149].Schedule.Name
	}
	if n := must(s.Cancel(t.Context(), "k", "")); n != 300 {
		t.Errorf("cancelled %d, want 300", n)
	}
}

func FuzzDecodeJob(f *testing.F) {
	seed := newJob(new(newPush("inbox:#42", "call", "text")), 1, time.Now())
	seed.Meta = &message.Meta{Name: "n", Tags: map[string]string{"a": "b"}}
	f.Add(seed.encode().Name, seed.encode().Value)
	f.Fuzz(func(t *testing.T, name string, value []byte) {
		it := &store.Item{Name: name, Value: value}
		decodeEntry(it)
		if j, err := decodeJob(it); err == nil {
			if first := j.encode(); !reflect.DeepEqual(must(decodeJob(&first)).encode(), first) {
				t.Errorf("%+v changes when it is stored", j)
			}
		}
	})
}
