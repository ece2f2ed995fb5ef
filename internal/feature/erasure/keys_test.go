package erasure

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A busyKey gets a push right after each time that it is described.
type busyKey struct {
	Keys
	store.Groups
	ids    []int64
	groups []message.Group
}

func (k *busyKey) Infos(context.Context, []string) ([]message.KeyInfo, error) {
	info := message.KeyInfo{Exists: true, First: k.ids[0], Last: slices.Max(k.ids)}
	k.ids = append(k.ids, info.Last+1)
	return []message.KeyInfo{info}, nil
}

func (k *busyKey) Delete(context.Context, string, ...int64) (int, error) {
	k.ids, k.groups = nil, nil
	return 0, nil
}

func (k *busyKey) Trim(_ context.Context, _ string, _ int, minID int64) (int, error) {
	k.ids = slices.DeleteFunc(k.ids, func(id int64) bool { return id < minID })
	return 0, nil
}

func (k *busyKey) GroupsOf(context.Context, string) ([]message.Group, error) { return k.groups, nil }

func (k *busyKey) DestroyGroup(context.Context, string, string) (bool, error) {
	k.groups = nil
	return true, nil
}

func (k *busyKey) ForgetKey(context.Context, string) error { return nil }

func TestLeaderKeepsAPushThatArrivesDuringTheDeletion(t *testing.T) {
	k := &busyKey{ids: []int64{1, 2}, groups: []message.Group{{Name: "workers"}}}
	s := &Service{cfg: Config{Keys: k, KeyGroups: k, Versions: k}}
	if err := s.deleteMessages(t.Context(), &job{Cutoff: cutoff{ID: 2}}, "inbox:#ada"); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(k.ids, []int64{3}) || len(k.groups) > 0 {
		t.Errorf("the key has the messages %v and the groups %v, want only the message 3", k.ids, k.groups)
	}
}

// slowKicks counts the calls of Kick in progress, each of which takes a second.
type slowKicks struct {
	Keys
	running atomic.Int64
}

func (k *slowKicks) Kick(context.Context, string, ...uint64) (int, error) {
	k.running.Add(1)
	defer k.running.Add(-1)
	time.Sleep(time.Second)
	return 0, nil
}

func TestOnlyOneRequestErasesAWholePageAtOnce(t *testing.T) {
	withFixture(t, func(f *fixture) {
		kicks := &slowKicks{Keys: f.cfg.Keys}
		f.cfg.Keys = kicks
		var keys []string
		for i := range keysPerPage {
			keys = append(keys, fmt.Sprint("key", i))
		}

		for _, requests := range []int{3, 1} {
			var wg sync.WaitGroup
			for range requests {
				wg.Go(func() {
					if err := f.erasePage(f.ctx, &job{isInRequest: true}, keys); err != nil {
						t.Error(err)
					}
				})
			}
			synctest.Wait()
			if got, want := int(kicks.running.Load()), keysPerPage+(requests-1)*parallelKeys; got != want {
				t.Errorf("%d requests work on %d keys at once, want %d", requests, got, want)
			}
			wg.Wait()
		}
	})
}
