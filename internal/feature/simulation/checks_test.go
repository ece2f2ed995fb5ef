package simulation_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
)

// checker compares a history with the promises of the manual.
type checker struct {
	*history
	received []event
	broken   []string
}

// check returns the promises that are not kept at this moment.
func (w *world) check() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := checker{history: &w.history, received: w.history.received()}
	c.checkIDs()
	c.checkWebhook()
	c.checkVisits()
	c.checkWakeUps()
	c.checkNotifications()
	c.checkRemoval()
	c.checkReminders()
	c.checkStreams()
	return c.broken
}

func (c *checker) failf(promise, format string, args ...any) {
	c.broken = append(c.broken, promise+": "+fmt.Sprintf(format, args...))
}

// checkIDs checks that an ID names one event, and that a wake-up keeps its ID. If the event of a
// visit had two IDs, the events would not alternate.
func (c *checker) checkIDs() {
	facts := map[string][7]string{}
	type wakeUp struct {
		user string
		messageName
	}
	wakeUps := map[wakeUp]string{}
	for _, e := range c.events {
		// The copy of a withdrawn event may lack users, so these are not compared.
		now := [...]string{e.Type, e.Time, e.User, e.Key, e.Message, e.Last, e.Reason}
		if before, ok := facts[e.ID]; ok && before != now {
			c.failf("an ID names one event", "%s is both %q and %q", e.ID, before, now)
		}
		facts[e.ID] = now
		for _, user := range e.Users {
			if id, ok := wakeUps[wakeUp{user, e.wakesFor()}]; ok && id != e.ID {
				c.failf("an event keeps its ID", "%s and %s wake %s for %v", id, e.ID, user, e.wakesFor())
			}
			wakeUps[wakeUp{user, e.wakesFor()}] = e.ID
		}
	}
}

// checkWebhook checks that the backend gets the stored events in their order. It may miss only the
// events that were withdrawn.
func (c *checker) checkWebhook() {
	isWithdrawn := map[string]bool{}
	for _, e := range c.events {
		if c.isDeleted(messageName{events.Key, e.storedAs}) {
			isWithdrawn[e.ID] = true
		}
	}
	var want, got []string
	for _, e := range c.events {
		if !isWithdrawn[e.ID] {
			want = append(want, e.ID)
		}
	}
	for _, e := range c.received {
		switch {
		case e.Reason == events.Removed: // The manual allows a false alarm, which a former leader may cause.
		case e.Type == events.TypeLost:
			c.failf("no loss is reported", "the backend has got %+v", e)
		case !isWithdrawn[e.ID]:
			got = append(got, e.ID)
		}
	}
	for len(got) > 0 && len(want) > 0 && got[0] == want[0] {
		got, want = got[1:], want[1:]
	}
	if len(got) > 0 || len(want) > 0 {
		c.failf("the webhook gets every event in order", "it continues with %q, want %q", got[:min(len(got), 1)], want[:min(len(want), 1)])
	}
}

// checkVisits checks the events of each user and key. A visit may cause no events only if its
// process has ended.
func (c *checker) checkVisits() {
	isPresent, hasEvents := map[string]bool{}, map[string]bool{}
	for _, e := range c.received {
		name, isArrival := e.User+e.Key, e.Type == "user.online" || e.Type == "key.occupied"
		if !isArrival && e.Type != "user.offline" && e.Type != "key.vacated" {
			continue
		}
		if isPresent[name] == isArrival {
			c.failf("events alternate", "%s of %s is out of turn", e.Type, name)
		}
		isPresent[name], hasEvents[name] = isArrival, true
	}
	isConnected := map[string]bool{}
	for _, v := range c.visits {
		isConnected[v.name] = isConnected[v.name] || !v.hasEnded && !v.p.isDead
		if !hasEvents[v.name] && !v.p.isDead {
			c.failf("a visit causes events", "%s has none", v.name)
		}
	}
	for name, want := range isConnected {
		if isPresent[name] != want {
			c.failf("events end in the true state", "%s is present: %v, want %v", name, isPresent[name], want)
		}
	}
}

// checkWakeUps checks that exactly the members who have missed a message are woken.
func (c *checker) checkWakeUps() {
	for user, m := range c.missed {
		if !slices.ContainsFunc(c.received, func(e event) bool { return e.covers(user, m) }) {
			c.failf("no wake-up is lost", "%s is not woken for %v", user, m)
		}
	}
	for _, e := range c.received {
		for _, user := range e.Users {
			if c.isAcknowledgedInTime(user, e.wakesFor()) {
				c.failf("an acknowledgement prevents the wake-up", "%s is woken for %v", user, e.wakesFor())
			}
		}
	}
}

// coveredIDs is how far beyond the ID of its message a wake-up may reach.
const coveredIDs = int64(wakeAfter / message.IDTick)

// checkNotifications is like checkWakeUps, for notifications. A notification names only the first
// of its messages that the user has not acknowledged.
func (c *checker) checkNotifications() {
	for user, m := range c.missed {
		for _, device := range []string{inBrowser, onPhone} {
			covers := func(n notification) bool {
				return n.user == user && n.device == device && n.key == m.key && n.id+coveredIDs >= m.id
			}
			if !slices.ContainsFunc(c.notifications, covers) {
				c.failf("no notification is lost", "%s is not notified of %v %s", user, m, device)
			}
		}
	}
	for _, n := range c.notifications {
		isShown := func(m message.Message) bool { return m.Key == n.key && m.ID == n.id && mayWake(&m, n.user) }
		if !slices.ContainsFunc(c.messages, isShown) {
			c.failf("no other message is shown", "%s is notified of %v", n.user, n.messageName)
		}
		// The deadline of an earlier message may have caused the notification.
		isCovered := slices.ContainsFunc(c.messages, func(m message.Message) bool { return m.Key == n.key && m.ID < n.id && m.ID+coveredIDs >= n.id })
		if !isCovered && c.isAcknowledgedInTime(n.user, n.messageName) {
			c.failf("an acknowledgement prevents the notification", "%s is notified of %v", n.user, n.messageName)
		}
	}
}

// confirmationAge is how long before a request package send may have read the subscription. The
// request has begun with that read.
const confirmationAge = 250 * time.Millisecond

// checkRemoval checks that a removed member is not woken for later messages, and that no
// notification for the member begins.
func (c *checker) checkRemoval() {
	rm := &c.removal
	for _, e := range c.events {
		began, ok := c.pushTime(e.wakesFor())
		if ok && began.After(rm.completed) && rm.concerns(rm.user, e.Key) && slices.Contains(e.Users, rm.user) {
			c.failf("a removed user is not woken", "%s is among %s for %v", rm.user, strings.Join(e.Users, ", "), e.wakesFor())
		}
	}
	for _, n := range c.notifications {
		if rm.concerns(n.user, n.key) && n.began.Sub(rm.completed) > confirmationAge {
			c.failf("a removed user is not notified", "%s is notified of %v", n.user, n.messageName)
		}
	}
}
