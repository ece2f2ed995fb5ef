package contract

import (
	"fmt"
	"time"

	"gopush/internal/testkit/contract"
)

// readsStoredMessages reports whether p returns or counts stored messages.
func readsStoredMessages(p *contract.Path) bool {
	return p.Start != contract.Now || p.Kind == contract.Count
}

// absentUser returns a client that has not got the messages that are pushed from now on, and will
// ask for them. A path that remembers visits needs an earlier one.
func (r *room) absentUser() *contract.Client {
	client := r.newUser()
	if r.c.path.Start == contract.AfterLastVisit {
		r.admit(client).Disconnect()
	}
	return client
}

// expectStored shows that the path works: the client gets m, or counts the given number of
// messages.
func (r *room) expectStored(client *contract.Client, m contract.Message, count int) {
	r.c.t.Helper()
	r.admit(client)
	if r.c.path.Kind != contract.Count {
		r.expectDelivery(client, m)
	} else if client.Count() < count {
		r.c.t.Fatalf("the client counts %d messages, want at least %d: %s", client.Count(), count, client)
	}
}

// findDeleted makes the client's request, and returns a fault if the client gets m, or counts more
// than the given number of messages.
func (r *room) findDeleted(client *contract.Client, m contract.Message, remaining int) string {
	hasDeleted := func() bool { return client.Has(m.Text) || client.Count() > remaining }
	switch isLive := client.Ask() && r.c.path.IsLive(); {
	case isLive && r.isStream: // A deleted stream takes no marker.
		r.c.happensWrongly(hasDeleted)
	case isLive:
		r.c.gets(client, r.push())
	}
	if hasDeleted() {
		return fmt.Sprintf("the client gets or counts the message %s: %s", m.Text, client)
	}
	return ""
}

// deleteMessages returns the scenario in which the backend deletes the second of two messages, or
// both.
func deleteMessages(both bool) func(*cell) {
	return func(c *cell) {
		r := c.newRoom(c.namespaceFor(c.kind))
		r.push()
		early, late := r.absentUser(), r.absentUser()
		m := r.push()
		r.prepare()
		r.expectStored(early, m, 2)
		remaining := 0
		if both {
			c.whileFull(func() { c.node().DeleteMessages(r.key) })
		} else {
			c.whileFull(func() { c.node().DeleteMessages(r.key, m.ID) })
			remaining = 1
		}
		c.check("read", func() string { return r.findDeleted(late, m, remaining) })
	}
}

// letMessageExpire is like deleteMessages for a message that expires. No client can be sure to read
// it in time, so the path must deliver the other message instead.
func letMessageExpire(c *cell) {
	r := c.newRoom(c.namespaceFor(c.kind))
	early, late := r.absentUser(), r.absentUser()
	r.expectStored(early, r.fill().latest, 1)
	m := r.pushWith("1", 0)
	c.awaitTime(time.Now().Add(2 * time.Second))
	c.check("read", func() string { return r.findDeleted(late, m, 1) })
}

// endStream returns the scenario in which a stream is deleted or expires. If it has a fork, the
// store must keep its data.
func endStream(expires, hasFork bool) func(*cell) {
	return func(c *cell) {
		r := c.newPlainRoom(c.namespaceFor(c.kind))
		expiry := time.Now().Add(tokenLifetime)
		if expires {
			r.createStream("Stream-Expires-At", expiry.UTC().Format(time.RFC3339))
		} else {
			r.createStream()
		}
		early, late := r.absentUser(), r.absentUser()
		if hasFork {
			r.push()
			c.newPlainRoom("users:").createStream("Stream-Forked-From", r.streamPath(), "Stream-TTL", "3600")
		}
		m := r.fill().latest
		r.expectStored(early, m, 1)
		if expires {
			c.awaitTime(expiry.Add(time.Second))
		} else {
			c.whileFull(func() { c.callAdmin("DELETE", r.streamPath(), "") })
		}
		c.check("read", func() string { return r.findDeleted(late, m, 0) })
	}
}
