package contract

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
)

// The scenarios in this file end access or delete data while work waits or runs.

// deleteLatest is an ending only for the work that the newest message has caused.
func deleteLatest(r *room, _ contract.Credential, _ flaw) {
	r.c.node().DeleteMessages(r.key, r.latest.ID)
}

// waitingWakeUp returns the scenario in which e happens between a message and its wake-up.
func waitingWakeUp(e ending) scenario {
	return scenario{
		name: "waiting-wake-up", kinds: contract.SubscribeHook | contract.Signature, run: e.runBeforeWakeUp,
		settings: settings{hasEvents: true},
		applies:  func(p *contract.Path) bool { return p.EnablesWakeUps },
	}
}

func (e ending) runBeforeWakeUp(c *cell) {
	r, other := c.openRoom(), c.openRoom()
	cred := r.credential(c.kind, flaw{})
	client, witness := r.client(cred), other.client(other.credential(c.kind, flaw{}))
	r.visit(client)
	other.visit(witness)

	due := time.Now().Add(tokenLifetime)
	options := fmt.Sprint("3600&wake_after=", tokenLifetime.Seconds())
	m, later := r.pushWith(options, 0), other.pushWith(options, 0)
	e.end(r, cred, flaw{})
	if time.Now().After(due) {
		c.t.Log("the cell shows nothing, because the wake-up was due before the end")
		return
	}
	c.awaitTime(due)
	findWakeUp := func(user string) string {
		return c.findEvent(func(event string) bool { return strings.Contains(event, `"users"`) && strings.Contains(event, user) })
	}
	testkit.Eventually(c.t, "the backend is told to wake the witness", func() bool { return findWakeUp(witness.User) != "" })
	c.check("event", func() string { return findWakeUp(cred.User) })
	if c.path.Kind == contract.Notification {
		other.expectDelivery(witness, later)
		c.check("notification", func() string { return c.findDelivery(client, m) })
	}
}

// runningNotification returns the scenario in which e happens while a push service has a request
// for the user. That request then fails, so the notification waits for its next attempt.
func runningNotification(e ending) scenario {
	return scenario{
		name: "running-notification", kinds: contract.SubscribeHook, run: e.runDuringNotification,
		settings: settings{lines: `webpush.timeout = "1m"`, store: inRedis}, isAlone: true,
		applies: func(p *contract.Path) bool { return p.Kind == contract.Notification },
	}
}

func (e ending) runDuringNotification(c *cell) {
	r, other := c.openRoom(), c.openRoom()
	cred := r.credential(c.kind, flaw{})
	client := r.admit(r.client(cred))
	witness := other.admit(other.client(other.credential(c.kind, flaw{})))

	held, release := context.WithCancel(c.t.Context())
	defer release()
	failAfterRelease := func() {
		<-held.Done()
		panic(http.ErrAbortHandler)
	}
	c.site.push.RespondWith(func(http.ResponseWriter, *http.Request) { failAfterRelease() })
	c.site.phones.BeforeAnswer(func(testkit.PhoneNotification) { failAfterRelease() })
	r.pushMarker()
	testkit.Eventually(c.t, "the push service has the request", func() bool { return client.NotificationCount() > 0 })

	e.end(r, cred, flaw{})
	release()
	perAttempt := 1
	if c.path.UsesPhone { // The HTTP client for APNs sends an aborted request once more.
		perAttempt = 2
	}
	other.pushMarker()
	testkit.Eventually(c.t, "the witness's notification is repeated", func() bool { return witness.NotificationCount() > perAttempt })
	c.check("retry", func() string {
		if c.happensWrongly(func() bool { return client.NotificationCount() > perAttempt }) {
			return "the node repeats the notification"
		}
		return ""
	})
	if e.after != nil {
		e.after(r, cred)
	}
}

// cancelSchedules cancels pushes in the store and in the outbox, where the full store keeps them
// waiting. Each kind is cancelled once by HTTP and once by SQL.
func cancelSchedules(c *cell) {
	r := c.openRoom()
	late, key := r.absentUser(), url.PathEscape(r.key)
	cancelled, kept := contract.Message{Text: rand.Text()}, rand.Text()
	for _, name := range []string{"http", "sql"} {
		c.callAdmin("POST", "/v1/push/"+key+"?expire=3600&delay=3600&schedule="+name, strconv.Quote(cancelled.Text))
	}
	c.whileFull(func() {
		const schedule = "SELECT gopush.schedule($1, $2::text, now(), $3, '1h')"
		c.sql(schedule, r.key, strconv.Quote(cancelled.Text), "http")
		c.sql(schedule, r.key, strconv.Quote(cancelled.Text), "sql")
		c.sql(schedule, r.key, strconv.Quote(kept), "kept")
		c.sql("SELECT gopush.cancel($1, 'sql')", r.key)
		c.callAdmin("DELETE", "/v1/keys/"+key+"/scheduled?name=http", "")
		c.check("room", func() string {
			if !testkit.Poll(func() bool { return c.findInList(r.key, "scheduled", cancelled.Text) == "" }) {
				return c.findInList(r.key, "scheduled", cancelled.Text)
			}
			return ""
		})
	})
	testkit.Eventually(c.t, "the other scheduled push is stored", func() bool { return c.findInList(r.key, "messages", kept) != "" })
	c.check("read", func() string { return r.findDeleted(late, cancelled, 2) })
}

// eraseDuringPushes erases a user while the leader pushes to the personal key without a pause.
func eraseDuringPushes(c *cell) {
	r := c.openRoom()
	cred := r.credential(c.kind, flaw{})
	r.admit(r.client(cred))
	c.sql(`SELECT gopush.schedule($1, '"personal"'::text, now() + n * interval '5 ms') FROM generate_series(1, 1000) n`, personalKey(cred))
	c.awaitOutbox(personalKey(cred))
	c.sql(`SELECT gopush.push($1, '"personal"'::text) FROM generate_series(1, 5000)`, personalKey(cred))
	erase(r, cred, flaw{})
	c.awaitTime(time.Now().Add(shortWait))
	checkRemains(r, cred)
}

// findInList returns a fault if the named list of a key contains text.
func (c *cell) findInList(key, list, text string) string {
	if a := c.callAdmin("GET", "/v1/keys/"+url.PathEscape(key)+"/"+list, ""); strings.Contains(a.Body, text) {
		return fmt.Sprintf("the key %s still has %.500s", key, a.Body)
	}
	return ""
}
