package wake_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/send"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

const (
	key   = "room"
	delay = 30 * time.Second
)

// fixture is a running Service for one key, with a simulated clock. It is also its notifier.
type fixture struct {
	*wake.Service
	runner *jobs.Runner
	t      *testing.T
	store  *memory.Store
	ids    []int64 // of the messages

	mu          sync.Mutex
	positions   map[string]int64
	subscribers []string
	notified    []string
	events      []event
	failure     error // what AppendEvents returns, after it has kept the events
}

type event struct {
	ID, Message, Last, Sender, Preview string
	Users                              []string
	Msg                                json.RawMessage
}

func run(t *testing.T, users []string, test func(*fixture)) {
	runIn(t, namespace.Namespace{Prefix: key, WakeAfter: new(delay)}, users, test)
}

func runIn(t *testing.T, n namespace.Namespace, users []string, test func(*fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, store: memory.New(memory.Config{}), positions: map[string]int64{}}
		defer f.store.Close()
		for _, user := range users {
			f.positions[user] = 0
		}
		table := namespace.New(namespace.Defaults{}, n)
		cfg := newConfig(f.store, f.members, f)
		cfg.AppendEvents, cfg.Namespaces = f.append, func() *namespace.Table { return table }
		f.Service, f.runner = wake.New(cfg), cfg.Jobs
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { f.runner.Run(ctx) })
		defer running.Wait()
		defer cancel()
		test(f)
	})
}

func (f *fixture) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fixture) members(string) (audience.Page, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := audience.Page{Members: maps.Clone(f.positions), HasAnonymousBrowsers: slices.Contains(f.subscribers, "")}
	for _, user := range f.subscribers {
		p.Members[user] = f.positions[user]
	}
	return p, nil
}

func (f *fixture) append(_ context.Context, all ...events.Event) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range all {
		var e event
		text, err := all[i].Encode()
		err = errors.Join(err, json.Unmarshal(text, &e))
		if err != nil || e.Users == nil {
			f.t.Errorf("the event %.200s: %v", text, err)
		}
		f.events = append(f.events, e)
	}
	return f.failure
}

func (*fixture) IsOn() bool { return true }

func (f *fixture) Notify(_ context.Context, all []send.Notification) error {
	for _, n := range all {
		f.locked(func() { f.notified = append(f.notified, n.Users...) })
	}
	return nil
}

// saveDeadline stores the deadline of a new message, and returns the function that stores the
// message.
func (f *fixture) saveDeadline(sender, payload string) (storeMessage func()) {
	m := message.Message{Key: key, Payload: []byte(payload), Expires: time.Now().Add(time.Hour), Meta: &message.Meta{Sender: &message.Sender{User: sender}}}
	if len(f.ids) > 0 {
		m.Prev = f.ids[len(f.ids)-1]
	}
	m.ID = message.NextID(time.Now(), m.Prev)
	f.ids = append(f.ids, m.ID)
	f.must(f.SaveDeadlines(f.t.Context(), []message.Deadline{{Key: key, ID: m.ID, Delay: delay}}))
	return func() { f.must(f.store.Append(f.t.Context(), []store.Entry{{Message: m}})[0]) }
}

func (f *fixture) push(sender string) { f.saveDeadline(sender, "1")() }

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) acknowledge(user string) {
	f.locked(func() { f.positions[user] = f.ids[len(f.ids)-1] })
}

// expectAfter waits, and then checks all events so far. "0-2 [a b]" is an event that wakes the
// users a and b for the first three messages.
func (f *fixture) expectAfter(d time.Duration, want ...string) {
	f.t.Helper()
	time.Sleep(d)
	f.mu.Lock()
	defer f.mu.Unlock()
	index := func(text string) int {
		return slices.IndexFunc(f.ids, func(id int64) bool { return message.FormatID(id) == text })
	}
	var got []string
	for _, e := range f.events {
		got = append(got, fmt.Sprintf("%d-%d %v", index(e.Message), index(e.Last), e.Users))
	}
	if !slices.Equal(got, want) {
		f.t.Fatalf("the events are %q, want %q", got, want)
	}
}

func TestWakesUsersThatHaveNotAcknowledged(t *testing.T) {
	run(t, []string{"sender", "reads", "b", "a"}, func(f *fixture) {
		f.push("sender")
		f.expectAfter(delay - time.Millisecond)
		f.acknowledge("reads")
		f.expectAfter(200*time.Millisecond, "0-0 [a b]")
		f.expectAfter(time.Hour, "0-0 [a b]")
		if left, _ := f.store.CountItems(f.t.Context(), "wake:deadlines"); left != 0 {
			f.t.Errorf("%d deadlines are left", left)
		}
	})
}

func TestBusyRoomWakesEachUserOncePerDeadline(t *testing.T) {
	run(t, []string{"away", "leaves", "stays"}, func(f *fixture) {
		for i := range 10 {
			f.push("")
			f.acknowledge("stays")
			if i < 2 {
				f.acknowledge("leaves")
			}
			time.Sleep(7 * time.Second)
		}
		f.expectAfter(time.Minute, "0-4 [away]", "2-6 [leaves]", "5-9 [away]", "7-9 [leaves]")
	})
}

func TestSenderIsWokenForAReply(t *testing.T) {
	run(t, []string{"a", "b"}, func(f *fixture) {
		f.push("a")
		f.push("b")
		f.expectAfter(time.Minute, "0-1 [b]", "1-1 [a]")
	})
}

func TestKeyWithoutOtherUsersCausesOneEmptyEvent(t *testing.T) {
	run(t, []string{"sender"}, func(f *fixture) {
		f.push("sender")
		time.Sleep(time.Second)
		f.push("sender")
		f.expectAfter(time.Minute, "0-1 []")
		f.push("sender")
		f.acknowledge("") // a client with a token, but without a user
		f.expectAfter(time.Minute, "0-1 []")
	})
}

func TestDeletedMessageWakesNobody(t *testing.T) {
	run(t, []string{"a"}, func(f *fixture) {
		f.push("")
		f.push("")
		_, err := f.store.Delete(f.t.Context(), key, f.ids[0])
		f.must(err)
		f.expectAfter(time.Hour, "1-1 [a]")
	})
}

func TestMessageThatIsStoredAfterItsDeadline(t *testing.T) {
	run(t, []string{"a"}, func(f *fixture) {
		storeMessage := f.saveDeadline("", "1")
		f.expectAfter(delay + 10*time.Second)
		storeMessage()
		f.expectAfter(time.Minute, "0-0 [a]")
	})
}

func TestRepeatsAreIdentical(t *testing.T) {
	run(t, []string{"a", "b"}, func(f *fixture) {
		f.locked(func() { f.failure = store.ErrUnknown })
		f.push("")
		f.expectAfter(delay+500*time.Millisecond, "0-0 [a b]")
		f.acknowledge("a")
		time.Sleep(20 * time.Second)
		if !errors.Is(f.Stats.Err(), store.ErrUnknown) {
			f.t.Errorf("Err() = %v, want the cause of the delay", f.Stats.Err())
		}
		f.locked(func() { f.failure = nil })
		time.Sleep(2 * time.Second)
		f.must(f.Stats.Err())
		f.locked(func() {
			f.events = slices.CompactFunc(f.events, func(a, b event) bool { return fmt.Sprint(a) == fmt.Sprint(b) })
		})
		f.expectAfter(time.Minute, "0-0 [a b]")
	})
}

func TestLargeRoomIsSplitIntoEvents(t *testing.T) {
	var users []string
	for i := range 3000 {
		users = append(users, fmt.Sprintf("%04d", i)+strings.Repeat("\x01", i/2500*(message.MaxUserBytes-4)))
	}
	run(t, users, func(f *fixture) {
		f.saveDeadline("", "a"+strings.Repeat("é", 5000))()
		f.push("")
		time.Sleep(time.Minute)
		f.mu.Lock()
		defer f.mu.Unlock()
		woken, ids := []string(nil), map[string]bool{}
		for _, e := range f.events {
			woken, ids[e.ID] = append(woken, e.Users...), true
			if e.Msg != nil || e.Preview != "a"+strings.Repeat("é", 1023) {
				f.t.Fatalf("msg is %s and preview is %q, want only the start of the payload", e.Msg, e.Preview)
			}
		}
		if !slices.Equal(woken, users) || len(ids) != len(f.events) {
			f.t.Errorf("%d events with %d IDs wake %d users, want each of %d users once", len(f.events), len(ids), len(woken), len(users))
		}
	})
}

func TestNotifierGetsTheUsersAndAddsResults(t *testing.T) {
	run(t, []string{"phone", "reads"}, func(f *fixture) {
		ctx := f.t.Context()
		f.locked(func() { f.subscribers = []string{"browser", "", "reads", "browser"} })
		f.push("")
		f.push("")
		f.acknowledge("reads")
		if due, err := f.Due(ctx, key, f.ids[1], f.ids[1]); err != nil || len(due) != 1 || time.Until(due[f.ids[1]]).Round(time.Second) != delay {
			f.t.Errorf("Due returns %v, %v, want one deadline in %v", due, err, delay)
		}
		f.expectAfter(time.Minute, "0-1 [browser phone]")
		f.locked(func() {
			if !slices.Equal(f.notified, []string{"", "browser", "phone"}) {
				f.t.Errorf("the notifier got %q", f.notified)
			}
		})
		for _, status := range []int{500, 201} {
			result := notify.Result{User: "browser", Status: status}
			f.must(f.store.PutItems(ctx, []store.Item{result.Item(key, f.ids[0])}))
		}
		reports, err := f.Reports(ctx, key, f.ids[1], f.ids[1])
		if err != nil || len(reports) != 1 || len(reports[0].Results) != 1 || reports[0].Results[0].Status != 201 {
			f.t.Errorf("Reports returns %+v, %v, want one with the latest result", reports, err)
		}
	})
}

func TestDelayOfANamespaceAppliesWhereItCanWork(t *testing.T) {
	run(t, nil, func(f *fixture) {
		for _, c := range []struct {
			push message.Push
			want time.Duration
		}{
			{message.Push{Key: key, Expire: time.Hour}, delay},
			{message.Push{Key: key, Expire: time.Hour, WakeAfter: time.Second}, time.Second},
			{message.Push{Key: key, Expire: time.Hour, WakeAfter: message.NoWake}, 0},
			{message.Push{Key: key, Expire: time.Hour, ByNode: true}, 0},
			{message.Push{Key: key, Expire: delay}, 0},
			{message.Push{Key: "other", Expire: time.Hour}, 0},
		} {
			if got, err := f.Delay(&c.push); got != c.want || err != nil {
				f.t.Errorf("Delay(%+v) = %v, %v, want %v", c.push, got, err, c.want)
			}
		}
	})
}

func TestOvertakenDeadlineStillWakes(t *testing.T) {
	run(t, []string{"a"}, func(f *fixture) {
		ctx := f.t.Context()
		f.push("")
		held, err := f.store.ListItems(ctx, wake.DeadlineSet, "", "", 0)
		f.must(errors.Join(err, f.store.DeleteItems(ctx, held)))
		time.Sleep(2 * delay)
		f.push("")
		f.expectAfter(2*delay, "1-1 [a]")
		f.must(f.store.PutItems(ctx, held))
		f.expectAfter(delay, "1-1 [a]", "0-0 [a]")
	})
}

// A new member moves the boundaries of the pages between two attempts.
func TestRepeatedWakeUpOfALargeRoomKeepsItsEvents(t *testing.T) {
	var users []string
	for i := range audience.PageSize + 500 {
		users = append(users, fmt.Sprintf("%04d", i))
	}
	run(t, users, func(f *fixture) {
		f.locked(func() { f.failure = store.ErrUnknown })
		f.push("")
		time.Sleep(delay + 500*time.Millisecond)
		f.locked(func() { f.failure, f.positions["0"] = nil, 0 })
		time.Sleep(delay)
		f.mu.Lock()
		defer f.mu.Unlock()
		eventOf := map[string]string{}
		for _, e := range f.events {
			for _, user := range e.Users {
				eventOf[user] = cmp.Or(eventOf[user], e.ID)
				if eventOf[user] != e.ID {
					f.t.Fatalf("%s is woken by two events", user)
				}
			}
		}
		if want := len(users) + 1; len(eventOf) != want || len(f.notified) != want {
			f.t.Errorf("%d users are woken and %d notified, want %d", len(eventOf), len(f.notified), want)
		}
	})
}
