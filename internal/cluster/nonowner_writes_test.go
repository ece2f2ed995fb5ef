package cluster

import (
	"testing"
	"time"
)

func TestNotificationIsKeptUntilItHasSurelyArrived(t *testing.T) {
	t.Parallel()
	type state string
	const pending, sent, forgotten state = "pending", "sent", "forgotten"
	for _, row := range []struct {
		owner string
		age   time.Duration
		want  state
	}{
		{"owner", time.Second, sent},
		{"owner", time.Minute, forgotten},
		{"mute", time.Minute, pending},
	} {
		among(t, row.owner, func(t *testing.T, s *surroundings) {
			w := &s.nonOwnerWrites
			w.keys["sent"] = notification{row.owner, time.Now()}
			w.keys["unsent"] = notification{}

			w.expire(time.Now().Add(row.age))
			got := sent
			if n, isKept := w.keys["sent"]; !isKept {
				got = forgotten
			} else if n.owner == "" {
				got = pending
			}
			if got != row.want {
				t.Errorf("after %v, the notification of %s is %s, want %s", row.age, row.owner, got, row.want)
			}
			if _, isKept := w.keys["unsent"]; !isKept {
				t.Error("a notification that was never sent is forgotten")
			}
		})
	}
}

func TestNotificationIsSentOnlyWhenItMayBeMissing(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		owner, notified, reconnected string
		want                         bool
	}{
		{"owner", "", "other", true},
		{"owner", "former", "other", true},
		{"owner", "owner", "other", false},
		{"owner", "owner", "owner", true},
		{"mute", "", "other", false},
	} {
		among(t, row.owner, func(t *testing.T, s *surroundings) {
			w := &s.nonOwnerWrites
			w.keys["k"] = notification{owner: row.notified}

			w.resend(row.reconnected)
			if got := !w.keys["k"].sentAt.IsZero(); got != row.want {
				t.Errorf("in the case %+v, the notification is sent: %t", row, got)
			}
		})
	}
}

func TestNotificationIsForgottenIfTheKeyReturns(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		s.view.Store(viewOf(Node{Name: "self", Weight: 1, Self: true}))
		w := &s.nonOwnerWrites
		w.report([]string{"unsent"})
		w.keys["k"] = notification{"former", time.Now()}
		w.expire(time.Now().Add(time.Minute))
		if len(w.keys) > 0 {
			t.Errorf("the notifications are %v, want none", w.keys)
		}
	})
}
