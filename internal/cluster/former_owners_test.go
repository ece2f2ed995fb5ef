package cluster

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// oneWriter is a Processes with the instance "a", which is active for three seconds after a write.
type oneWriter struct {
	Processes
	wroteAt time.Time
}

func (w *oneWriter) Active() []Process { return w.ActiveSince(time.Now().Add(-3 * time.Second)) }

func (w *oneWriter) ActiveSince(t time.Time) []Process {
	if w.wroteAt.After(t) {
		return []Process{{Instance: "a"}}
	}
	return nil
}

func TestWhenFormerOwnerMayHaveUnreportedMessages(t *testing.T) {
	t.Parallel()
	for events, want := range map[string]int{
		"write break":                       0,
		"write move":                        0,
		"move break":                        1,
		"move minute break":                 0,
		"break move write":                  1,
		"write break move":                  0,
		"move minute break write":           0,
		"break move write link":             0,
		"break hour move write":             0,
		"break move write minute write":     2,
		"write unlinked":                    1,
		"write unlinked link":               0,
		"write unlinked write unlinked":     1,
		"write unlinked minute write break": 1,
	} {
		synctest.Test(t, func(t *testing.T) {
			var f formerOwners
			process := new(oneWriter)
			actions := map[string]func(){
				"write":    func() { process.wroteAt = time.Now() },
				"move":     f.noteMove,
				"break":    func() { f.noteBreak("a") },
				"link":     func() { f.noteLink("a") },
				"unlinked": func() { f.noteNeverLinked("a") },
				"minute":   func() { time.Sleep(time.Minute) },
				"hour":     func() { time.Sleep(time.Hour) },
			}

			got := 0
			for event := range strings.FieldsSeq(events + " minute minute") {
				time.Sleep(time.Millisecond)
				actions[event]()
				f.observe(process, time.Now())
				if f.takeAlarm() {
					got++
				}
			}
			if got != want {
				t.Errorf("after %q, the channels are compared %d times, want %d", events, got, want)
			}
		})
	}
}

func TestWhenAnotherFullComparisonIsDue(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peer      string
		registry, lease error
		want            bool
	}{
		{name: "without the registry", peer: "owner", registry: errLost},
		{name: "without a link", peer: "mute"},
		{name: "without the registry and a link", peer: "mute", registry: errLost, want: true},
		{name: "without the lease", peer: "owner", lease: errLost, want: true},
	} {
		among(t, row.peer, func(t *testing.T, s *surroundings) {
			s.registry.err = row.registry
			s.processes.err = row.lease
			s.processes.writers = []Process{{Name: row.peer}}

			s.unlinked.makePass(t.Context(), openHub(t))
			if got := s.unlinked.isFullComparisonDue; got != row.want {
				t.Errorf("%s: a comparison is due after the pass: %t, want %t", row.name, got, row.want)
			}
		})
	}
}

// watchedStore records whether a key has been looked up. Each lookup fails with err.
type watchedStore struct {
	*memory.Store
	err     error
	wasRead bool
}

func (s *watchedStore) Info(context.Context, string) (store.Info, error) {
	s.wasRead = true
	return store.Info{}, s.err
}

func TestFullComparisonIsRepeatedOnlyUntilItSucceeds(t *testing.T) {
	t.Parallel()
	among(t, "owner", func(t *testing.T, s *surroundings) {
		s.list.registry = unusedList{} // An unlinked node could then own any key.
		watched := &watchedStore{Store: memory.New(memory.Config{})}
		hub, err := channel.Open(t.Context(), channel.Config{Store: watched, StoreTimeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		if _, _, _, err := hub.Subscribe(hub.Attach(struct{ channel.Sink }{}), "k", 1); err != nil {
			t.Fatal(err)
		}

		for _, step := range []struct {
			name               string
			writers            []Process
			leaseErr, storeErr error
			wantsRead          bool
		}{
			{name: "a linked node has a standby", writers: []Process{{Name: "owner", Instance: "standby"}}},
			{name: "the standby has stopped"},
			{name: "the lease is lost", leaseErr: errLost},
			{name: "the lease is back, but the store fails", storeErr: errLost, wantsRead: true},
			{name: "the store is back", wantsRead: true},
			{name: "the comparison has succeeded"},
		} {
			time.Sleep(unlinkedPollInterval)
			s.processes.writers, s.processes.err = step.writers, step.leaseErr
			watched.err, watched.wasRead = step.storeErr, false

			s.unlinked.makePass(t.Context(), hub)
			if watched.wasRead != step.wantsRead {
				t.Errorf("%s: the key is looked up: %t, want %t", step.name, watched.wasRead, step.wantsRead)
			}
		}
	})
}
