package apps

import (
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// runPhoneCases runs a test with its own node for each case. The cases mostly wait, so all run at once.
func runPhoneCases[T any](t *testing.T, cases map[string]T, test func(n phoneNode, c T)) {
	testenv.Slow(t)
	t.Parallel()
	var all sync.WaitGroup
	for name, c := range cases {
		all.Go(func() {
			t.Run(name, func(t *testing.T) {
				test(startPhoneNode(t, "--store", "memory", "--namespace", `[{"prefix":"secret","subscribe":"token"}]`), c)
			})
		})
	}
	all.Wait()
}

func TestWhateverEndsWebPushEndsPhoneNotifications(t *testing.T) {
	type ending struct{ key, method, path, body string }
	runPhoneCases(t, map[string]ending{
		"unsubscribe":       {"secret", "POST", "/api/unsubscribe", `{"user":"ann","channel":"secret"}`},
		"unsubscribe all":   {"secret", "POST", "/api/unsubscribe", `{"user":"ann","channel":""}`},
		"receipts of owner": {"secret:#ann", "DELETE", "/v1/keys/secret:%23ann/receipts?user=ann", ""},
		"receipts of all":   {"secret", "DELETE", "/v1/keys/secret/receipts", ""},
		"subscriptions":     {"secret", "DELETE", "/v1/keys/secret/webpush?user=ann", ""},
		"tokens":            {"secret", "DELETE", "/v1/keys/secret/tokens", ""},
	}, func(n phoneNode, e ending) {
		join := func() {
			key := url.PathEscape(e.key)
			query := "?id=" + n.PushID(key, "1", "?expire=60") + "&token=" + n.RegisterToken(key, `{"user":"ann"}`)
			n.send("POST", n.PublicURL("/v1/ack/"+key+query), "", 200, "")
		}
		p := n.newPhone("expo", "ann")
		join()
		n.hold(p, e.key)
		n.admin(e.method, e.path, e.body, "")
		n.awaitDropped("forbidden", 1)
		n.services.Recover(p.token)

		n.register("ann", p.json()) // An app does this at every start.
		witness := n.newPhone("expo", "bob", e.key)
		n.wake(e.key, "later")
		n.expect(witness, "New message")
		n.wake("inbox:#ann", "another key")
		n.expect(p, "another key")

		join()
		n.wake(e.key, "after the return")
		n.expect(p, "another key", "New message")
	})
}

func TestWaitingPhoneNotificationIsCancelled(t *testing.T) {
	type request struct{ method, path, body, reason string }
	runPhoneCases(t, map[string]request{
		"read":     {"POST", "/v1/keys/room/receipts?user=ann", "", "acknowledged"},
		"archived": {"POST", "/v1/keys/room/inbox?user=ann", `{"mark":"archived","ids":["ID"]}`, "acknowledged"},
		"muted":    {"POST", "/v1/keys/room/inbox?user=ann", `{"mute":true}`, "acknowledged"},
		"deleted":  {"DELETE", "/v1/keys/room/messages", "", "acknowledged"},
		"banned":   {"DELETE", "/v1/users/ann/tokens", "", "unsubscribed"},
		"erased":   {"DELETE", "/v1/users/ann", "", "unsubscribed"},
	}, func(n phoneNode, r request) {
		id := n.hold(n.newPhone("expo", "ann", "room"), "room")
		n.admin(r.method, r.path, strings.ReplaceAll(r.body, "ID", id), "")
		if r.reason == "acknowledged" {
			n.awaitDropped(r.reason, 1)
			return
		}
		awaitRetry(n.T, "the notification is dropped", func() bool {
			// An attempt may come between the revocation and the removal of the phone.
			dropped := n.MetricValue(`gopush_phone_dropped_total{reason="unsubscribed"}`) +
				n.MetricValue(`gopush_phone_dropped_total{reason="forbidden"}`)
			// If an attempt begins just as an erasure deletes its job, both count the job.
			isErasure := r.path == "/v1/users/ann"
			return dropped == 1 || isErasure && dropped == 2
		})
		n.admin("GET", "/v1/users/ann/phones", "", `"phones":[]`)
	})
}

func TestPhoneGetsTheCurrentVersionOfAMessage(t *testing.T) {
	type change struct {
		query     string
		isWaiting bool // the change comes after the first attempt, and not before the deadline
	}
	const replace, edit = "?expire=3600&replace=likes", "?edit=ID"
	runPhoneCases(t, map[string]change{
		"replaced early": {replace, false}, "replaced late": {replace, true}, "edited early": {edit, false}, "edited late": {edit, true},
	}, func(n phoneNode, c change) {
		p := n.newPhone("expo", "ann", "room")
		n.services.Fail(p.token, 503, "Unavailable")
		id := n.wake("room", "old", "&replace=likes&phone="+url.QueryEscape(`{"expo":{"body":"old"}}`))
		if c.isWaiting {
			n.services.Await(n.T, p.token, 1)
		}
		n.Push("room", `{"text":"new"}`, strings.ReplaceAll(c.query, "ID", id))
		awaitRetry(n.T, "an attempt has the new text", func() bool {
			return slices.ContainsFunc(n.services.For(p.token), func(sent testkit.PhoneNotification) bool { return sent.Body == "new" })
		})
	})
}
