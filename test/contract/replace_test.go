package contract

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"strconv"

	"gopush/internal/message"
	"gopush/internal/testkit/contract"
)

// A change gives the options of a push that supersedes m, and of the push of m itself.
type change struct {
	original string
	options  func(m contract.Message) string
}

func replacing() change {
	return change{"&replace=likes", func(contract.Message) string { return "replace=likes" }}
}

func editing() change {
	return change{"", func(m contract.Message) string { return fmt.Sprint("edit=", m.ID) }}
}

func (ch change) pushOriginal(r *room) contract.Message { return r.pushWith("3600"+ch.original, 0) }

func (ch change) supersede(r *room, old contract.Message) contract.Message {
	r.c.t.Helper()
	m := contract.Message{Text: rand.Text()}
	// The second random text keeps the first one whole in a patch.
	id := r.c.node().PushID(url.PathEscape(r.key), strconv.Quote(m.Text+rand.Text()), "?"+ch.options(old))
	m.ID, _ = message.ParseID(id)
	r.latest = m
	return m
}

// readOldVersion supersedes the second of two messages, and then deletes it by its first ID.
func (ch change) readOldVersion(c *cell) {
	r := c.newRoom(c.namespaceFor(c.kind))
	r.push()
	early, late, last := r.absentUser(), r.absentUser(), r.absentUser()
	old := ch.pushOriginal(r)
	current := ch.supersede(r, old)
	r.prepare()
	r.expectStored(early, current, 2)
	c.check("read", func() string { return r.findDeleted(late, old, 2) })
	c.whileFull(func() { c.node().DeleteMessages(r.key, old.ID) })
	c.check("deleted", func() string { return r.findDeleted(last, current, 1) })
}

// resumeAcrossOldVersions lets clients miss two old versions, and then also the message that lies
// between them.
func (ch change) resumeAcrossOldVersions(c *cell) {
	r := c.openRoom()
	clients := r.leave(2)
	old, missed := ch.pushOriginal(r), r.push()
	current := ch.supersede(r, ch.supersede(r, old))
	r.expectNoGap(clients[0], current)
	c.node().DeleteMessages(r.key, missed.ID)
	c.check("resume", func() string { return r.findSilentGap(clients[1], missed, current) })
}
