package outbox_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/feature/outbox"
	"gopush/internal/message"
	"gopush/internal/testkit"
)

func TestErasureAndCancellationDeleteOnlyTheirRows(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	r := a.startRelayWith(a.failing(func(message.Push) error { return message.ErrUnavailable }))
	a.exec(`SELECT gopush.push('inbox:#ada', 'gone'), gopush.push('inbox:#adam', '1'), gopush.push('orders:#ada', '2'),
		gopush.schedule('orders:#ada', 'gone', now()), gopush.schedule('chat:#ada,bob', '3', now()),
		gopush.schedule('k', 'gone', now(), 'first'), gopush.schedule('k', '4', now(), 'second'),
		gopush.schedule('all', 'gone', now()), gopush.push('all', '5')`)
	a.exec("INSERT INTO gopush.outbox_rejected (reason, created, key, payload) VALUES ('', now(), 'inbox:#ada', '')")

	until := time.Now()
	a.exec("SELECT gopush.push('inbox:#ada', '6')")

	ada := outbox.Erasure{
		Endings: []string{"#ada"}, Until: until,
		IsOwn:      func(key string) bool { return key == "inbox:#ada" },
		IsReserved: func(key string) bool { return key == "orders:#ada" },
	}
	var exported []string
	err := r.VisitUser(t.Context(), ada, func(row *outbox.ExportedRow) error {
		exported = append(exported, row.Key+"="+string(row.Payload))
		return nil
	})
	if want := []string{"inbox:#ada=gone", "orders:#ada=gone", "inbox:#ada="}; err != nil || !slices.Equal(exported, want) {
		t.Errorf("VisitUser() = %v with the rows %q, want %q", err, exported, want)
	}

	if err := r.EraseUser(t.Context(), ada); err != nil {
		t.Fatal(err)
	}
	if n, err := r.Cancel(t.Context(), "not UTF-8: \xff", ""); n != 0 || err != nil {
		t.Errorf("Cancel() of a key that no row can have = %d, %v, want 0", n, err)
	}
	for key, name := range map[string]string{"k": "first", "all": ""} {
		if n, err := r.Cancel(t.Context(), key, name); n != 1 || err != nil {
			t.Errorf("Cancel(%q, %q) = %d, %v, want 1", key, name, n, err)
		}
	}
	a.waitFor("SELECT string_agg(payload, '' ORDER BY id) = '123456' FROM gopush.outbox")
	a.waitFor("SELECT count(*) = 0 FROM gopush.outbox_rejected")
}

func TestAwaitRowsWaitsForAPushInProgress(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	held, release := context.WithCancel(t.Context())
	defer release()
	var isPushing atomic.Bool
	r := a.startRelayWith(a.failing(func(message.Push) error {
		isPushing.Store(true)
		<-held.Done()
		return nil
	}))
	a.exec("SELECT gopush.push('k', 'slow')")
	testkit.Eventually(t, "the relay pushes the row", isPushing.Load)

	brief, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if r.AwaitRows(brief) == nil {
		t.Error("AwaitRows returns during the push")
	}
	release()
	if err := r.AwaitRows(t.Context()); err != nil || len(a.stored("k")) != 1 {
		t.Errorf("AwaitRows = %v, and the key has %q, want the row's message", err, a.stored("k"))
	}
}

func TestCancellationOvertakesRowsThatTheStoreRefuses(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	var accepted recorder
	a.startRelayWith(func(_ context.Context, pushes []message.Push) []message.Result {
		results, err := make([]message.Result, len(pushes)), error(nil)
		for i, p := range pushes {
			if err == nil && p.Schedule != nil && p.Schedule.Cancels {
				err = accepted.record(p)
			} else {
				err = message.ErrUnavailable
			}
			results[i].Err = err
		}
		return results
	})
	a.exec(`SELECT gopush.push('k', '1'), gopush.schedule('k', 'gone', now(), 'n'), gopush.schedule('k', '2', now(), 'other'),
		gopush.cancel('k', 'n'), gopush.schedule('k', '3', now(), 'n')`)
	a.waitFor("SELECT count(*) = 3 AND string_agg(payload, '' ORDER BY id) = '123' FROM gopush.outbox")
	if !slices.ContainsFunc(accepted.all(), func(p message.Push) bool { return p.Schedule.Name == "n" }) {
		t.Errorf("the relay has pushed %+v, want the cancellation", accepted.all())
	}
}
