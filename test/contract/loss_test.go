package contract

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
)

// resumes reports whether p continues at a position.
func resumes(p *contract.Path) bool {
	return p.Start == contract.AfterPosition || p.Start == contract.AfterLastVisit || p.IsDevice
}

// leave returns n clients that will resume after r.latest, which may be a new message.
func (r *room) leave(n int) (clients []*contract.Client) {
	for range n {
		clients = append(clients, r.absentUser())
	}
	if r.c.path.IsDevice {
		r.visit(clients...)
	}
	for _, client := range clients {
		client.After = r.latest
	}
	return clients
}

// findSilentGap makes the client's request, and returns a fault if the client gets the message
// "next", or a later one, with neither the earlier message "missed" nor a notice.
func (r *room) findSilentGap(client *contract.Client, missed, next contract.Message) string {
	r.c.t.Helper()
	if !client.Ask() {
		return ""
	}
	if r.c.path.IsLive() && !r.isStream {
		next = r.push() // A client that has lost its position gets only new messages.
	}
	if r.c.gets(client, next) && !client.Has(missed.Text) && !client.HasGapNotice() {
		return fmt.Sprintf("the client is not told that it has missed %s: %s", missed.Text, client)
	}
	return ""
}

// expectNoGap shows that the path works: the client resumes, gets m, and is not told of a gap.
func (r *room) expectNoGap(client *contract.Client, m contract.Message) {
	r.c.t.Helper()
	r.expectDelivery(r.admit(client), m)
	if client.HasGapNotice() {
		r.c.t.Fatalf("a client that has missed nothing gets a gap notice: %s", client)
	}
}

// resumeAcrossTrimmedMessages removes the oldest messages of a key, of which a client has missed
// one, and then all messages.
func resumeAcrossTrimmedMessages(c *cell) {
	r := c.openRoom()
	oldest := r.latest
	clients := r.leave(3)
	first, early, late, last := r.latest, clients[0], clients[1], clients[2]
	missed, next := r.push(), r.push()
	r.expectNoGap(early, missed)
	c.node().DeleteMessages(r.key, oldest.ID, first.ID, missed.ID)
	c.check("resume", func() string { return r.findSilentGap(late, missed, next) })
	c.node().DeleteMessages(r.key)
	c.check("nothing-left", func() string {
		if last.Ask() && !testkit.Poll(last.HasGapNotice) {
			return fmt.Sprintf("the client is not told that all missed messages are gone: %s", last)
		}
		return ""
	})
}

// resumeAcrossExpiredMessage lets the second of three missed messages expire.
func resumeAcrossExpiredMessage(c *cell) {
	r := c.openRoom()
	client := r.leave(1)[0]
	r.push()
	missed, next := r.pushWith("1", 0), r.push()
	c.awaitTime(time.Now().Add(2 * time.Second))
	c.check("resume", func() string { return r.findSilentGap(client, missed, next) })
}

// resumeAcrossRestore loses a message that a client has missed. The scenario's two events are the
// backup and the restore.
func resumeAcrossRestore(c *cell) {
	r := c.openRoom()
	saved := r.leave(1)[0] // If the node keeps the position of this client, it is in the backup.
	c.awaitEvent()
	// A page says when it was loaded, and the node may allow for a clock that is a little off.
	c.awaitTime(time.Now().Add(2 * time.Second))
	clients := r.leave(2)
	early, late := clients[0], clients[1]
	missed := r.push()
	r.expectNoGap(early, missed)
	early.Disconnect()
	late.Disconnect()
	saved.Disconnect()
	c.awaitEvent()

	late.Addr, saved.Addr = c.path.AddrOf(c.node()), c.path.AddrOf(c.node())
	if c.path.IsDevice || c.path.Start == contract.AfterLastVisit {
		c.check("saved-position", func() string { return r.findSilentGap(saved, missed, r.push()) })
	}
	c.check("resume", func() string {
		if !r.isStream {
			return r.findSilentGap(late, missed, r.push())
		}
		// A node may also refuse to continue a stream that has lost data.
		next := contract.Message{Text: rand.Text()}
		a := testkit.DoHTTP(c.t, "POST", c.node().AdminURL(r.streamPath()), strconv.Quote(next.Text), "Content-Type", "application/json", "Stream-Closed", "true")
		if a.Status/100 != 2 {
			return ""
		}
		return r.findSilentGap(late, missed, next)
	})
}

// readFork reads a fork from its beginning, which is stored under the key of its source.
func readFork(c *cell) {
	source, fork := c.newPlainRoom("users:"), c.newPlainRoom(c.namespaceFor(c.kind))
	source.createStream()
	inherited := source.push()
	fork.createStream("Stream-Forked-From", source.streamPath())
	own := fork.push()
	c.check("read", func() string { return fork.findSilentGap(fork.newUser(), inherited, own) })
}
