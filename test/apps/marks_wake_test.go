package apps

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func changeInbox(n *testkit.Node, key, user, body string) {
	n.T.Helper()
	if got := testkit.DoHTTP(n.T, "POST", inboxURL(n, key, user), body); got.Status != http.StatusOK {
		n.T.Fatalf("change the inbox of %s with %s: %d %s", user, body, got.Status, got.Body)
	}
}

func TestMutedUsersAreNotWoken(t *testing.T) {
	t.Parallel()
	r := startWebhookReceiver(t)
	n := testkit.StartNode(t, r.flags("5s")...)
	changeInbox(n, "alone", "ann", `{"mute":true}`)
	changeInbox(n, "k", "ann", `{"mute":true}`)
	changeInbox(n, "k", "bob", `{"mute":"2100-01-01T00:00:00Z"}`)
	changeInbox(n, "k", "cat", `{"mute":true}`)
	changeInbox(n, "k", "cat", `{"mute":false}`)
	alone := pushAndWake(n, "alone", "1")
	id := pushAndWake(n, "k", "1")
	r.awaitWakeUps("k")
	pushAndWake(n, "later", "1")
	r.awaitWakeUps("later")
	if events := r.wakeEvents(); len(events["alone"]) > 0 || fmt.Sprint(events["k"][0].Users) != "[cat]" {
		t.Errorf("the events are %+v, want none for a user who has muted the key", events)
	}
	expectInbox(t, inboxURL(n, "k", "ann"), "", "1 1/1 9999-12-31T23:59:59Z")

	changeInbox(n, "k", "cat", markBody("read", id))
	for query, want := range map[string]string{
		"key=alone&id=" + alone:   `User \"ann\" has muted the key, which`,
		"key=k&id=" + id:          `The users \"ann\" and \"bob\" have muted the key`,
		"key=k&user=bob&id=" + id: "has muted the key until 2100-01-01T00:00:00Z",
		"key=k&user=cat&id=" + id: `"state":"read"`,
	} {
		if got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/why?"+query), "").Body; !strings.Contains(got, want) {
			t.Errorf("why?%s = %s, want %s", query, got, want)
		}
	}
}

// The push service refuses the first attempts, but only when all users have made their changes.
func TestMarksCancelWaitingNotifications(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s, marked := testkit.StartPushService(t, nil), make(chan struct{})
	s.RespondWith(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-marked:
		case <-r.Context().Done():
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	n := testkit.StartNode(t, webPushFlags(s)...)
	users := []string{"muted", "seen", "read", "archived", "unread"}
	for _, user := range users {
		subscribeWebPush(n, s, signUserJWT(t, user), "k")
	}
	id := pushAndWake(n, "k", "1")
	testkit.Eventually(t, "the first attempts", func() bool { return s.RequestCount() >= len(users) })
	for i, body := range []string{`{"mute":true}`, `{"seen":"` + id + `"}`, markBody("read", id), markBody("archived", id), markBody("unread", id)} {
		changeInbox(n, "k", users[i], body)
	}
	s.RespondWithStatus(http.StatusCreated)
	close(marked)
	awaitWebPushMetric(n, webPushDropped("acknowledged"), 4)
	awaitWebPushMetric(n, webPushRequests(s, "accepted"), 1)
}
