package why_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/message"
	"gopush/internal/records"
)

// world is a simple model of a key. Clients connect, leave and lose their network, nodes are
// killed, and messages are pushed, expire and are deleted. The model tracks which client has which
// message, and the records that the nodes would have.
type world struct {
	*rand.Rand
	now     time.Time
	clients []*modelClient
	lines   []*modelLine
	pushed  []int64
	facts   why.Facts
}

type modelClient struct {
	nth      int
	host     byte
	token    uint32
	last     int64 // highest ID that the client has received
	has      map[int64]bool
	line     *modelLine // nil while the client is offline
	attached []span     // periods during which a node considered the client connected
}

type span struct{ from, to time.Time }

// modelLine is a connection.
type modelLine struct {
	records.Record
	client *modelClient
	isDead bool // the network is lost, and the node has not noticed
	hangs  bool // with isDead: the program hangs, but its machine still acknowledges
	since  time.Time
}

func newWorld(seed uint64) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1_797_000_000, 0)}
	for i := range 1 + w.IntN(4) {
		w.clients = append(w.clients, &modelClient{nth: i, host: byte(10 * (i + 1)), token: uint32(1000 * (i + 1)), has: map[int64]bool{}})
	}
	return w
}

const messageSize = 100

func (w *world) step() {
	w.now = w.now.Add(time.Duration(1+w.IntN(90_000)) * time.Millisecond)
	c := w.clients[w.IntN(len(w.clients))]
	switch w.IntN(12) {
	case 0, 1, 2, 3:
		w.push(w.IntN(5) > 0)
	case 4, 5, 6:
		if c.line == nil || c.line.isDead {
			w.connect(c)
		}
	case 7:
		if c.line != nil && !c.line.isDead {
			w.end(c.line, "peer_closed")
			c.line = nil
		}
	case 8:
		if c.line != nil && !c.line.isDead {
			c.line.isDead, c.line.hangs, c.line.since = true, w.IntN(2) == 0, w.now
		}
	case 9:
		w.endDead()
	case 10:
		w.kill(fmt.Sprint("n", w.IntN(3)))
	case 11:
		w.remove()
	}
}

func (w *world) endDead() {
	for _, l := range w.lines {
		if l.Open && l.isDead {
			l.Silent = w.now.Sub(l.since)
			w.end(l, "heartbeat_timeout")
		}
	}
}

func (w *world) push(isStored bool) {
	id := message.MidAt(w.now)
	w.pushed = append(w.pushed, id)
	if isStored {
		w.facts.Kept = append(w.facts.Kept, why.Message{ID: id, Prev: w.facts.Last, Bytes: messageSize - 20, Packed: messageSize / 2, Expires: w.now.Add(time.Hour * 99)})
		w.facts.Last = id
	}
	for _, l := range w.lines {
		if !l.Open {
			continue
		}
		l.Sent = id
		if l.isDead && !l.hangs {
			l.Unacknowledged += messageSize
		}
		// the message may arrive although its acknowledgement is lost
		if !l.isDead || !l.hangs && w.IntN(4) == 0 && l.Unacknowledged == messageSize && l.client.line == l {
			l.client.receive(id)
		}
	}
}

func (c *modelClient) receive(id int64) {
	c.has[id] = true
	c.last = max(c.last, id)
}

func (w *world) connect(c *modelClient) {
	after := int64(records.AfterNothing)
	switch {
	case w.IntN(4) == 0:
		after = records.AfterAll
	case c.last > 0 && w.IntN(4) > 0:
		after = c.last
		if w.IntN(2) == 0 {
			c.host++
		}
		if w.IntN(2) == 0 {
			c.token++
		}
	}
	l := &modelLine{client: c, Record: records.Record{
		Node: fmt.Sprint("n", w.IntN(3)), Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, c.host}), uint16(1024+w.IntN(9999))),
		Speaks: "tcp", Began: w.now, After: after, Token: c.token, Open: true,
	}}
	if after == records.AfterNothing && len(w.pushed) > 0 {
		l.From = w.pushed[len(w.pushed)-1]
	}
	for _, m := range w.facts.Kept {
		if after >= 0 && m.ID > after {
			l.Sent = m.ID
			c.receive(m.ID)
		}
	}
	c.line, w.lines = l, append(w.lines, l)
	c.attached = append(c.attached, span{from: w.now})
}

func (w *world) end(l *modelLine, reason string) {
	l.Open, l.Ended, l.Reason = false, w.now, reason
	l.client.leave(l, w.now)
	if l.client.line == l {
		l.client.line = nil
	}
}

// leave records that the node has noticed the end of the connection l.
func (c *modelClient) leave(l *modelLine, now time.Time) {
	for i := range c.attached {
		if c.attached[i].from.Equal(l.Began) {
			c.attached[i].to = now
		}
	}
}

func (w *world) kill(node string) {
	for _, l := range w.lines {
		if l.Open && l.Node == node {
			w.end(l, "")
			l.Ended, l.GoneBy = time.Time{}, w.now.Add(time.Second)
			// the time of the kill is roughly known; clients may return before the restart
			if w.IntN(2) == 0 {
				l.AliveAt = w.now.Add(-time.Duration(w.IntN(10_000)) * time.Millisecond)
				if !l.AliveAt.After(l.Began) {
					l.AliveAt = l.Began.Add(time.Millisecond)
				}
				l.GoneBy = l.AliveAt.Add(15 * time.Second)
			}
			l.Sent, l.Unacknowledged = 0, 0
		}
	}
	w.now = w.now.Add(2 * time.Second)
}

func (w *world) remove() {
	if len(w.facts.Kept) == 0 {
		return
	}
	at := 0 // expired
	if w.IntN(2) == 0 {
		at = w.IntN(len(w.facts.Kept))
		w.facts.Deletions = append(w.facts.Deletions, why.Deletion{Time: w.now, By: "shop", IDs: []int64{w.facts.Kept[at].ID}})
	}
	w.facts.Kept = append(w.facts.Kept[:at:at], w.facts.Kept[at+1:]...)
}

// lacking returns a client that should have the message but does not, or nil.
func (w *world) lacking(id int64) *modelClient {
	pushed, concerned, has := message.MidTime(id), 0, 0
	var lacks *modelClient
	for _, c := range w.clients {
		if c.has[id] {
			has++
		}
		if !c.isConcerned(pushed) {
			continue
		}
		if concerned++; !c.has[id] {
			lacks = c
		}
	}
	if concerned == 0 && has == 0 {
		return w.clients[0]
	}
	return lacks
}

// isConcerned reports whether the client was connected at the given time, shortly before it, or
// both before and after it.
func (c *modelClient) isConcerned(at time.Time) bool {
	wasThere := false
	for _, s := range c.attached {
		if s.from.After(at) {
			return wasThere
		}
		if wasThere = true; s.to.IsZero() || s.to.After(at.Add(-2*time.Minute)) {
			return true
		}
	}
	return false
}

// A message is reported as delivered only if every client that should have it has received it.
func TestNeverSaysDeliveredForWhatDidNotArrive(t *testing.T) {
	t.Parallel()
	said, delivered, wrong := map[why.Outcome]int{}, 0, 0
	for seed := range uint64(3000) {
		w := newWorld(seed)
		for range 10 + w.IntN(40) {
			w.step()
		}
		w.endDead() // a hanging program is undetectable until its connection ends
		w.facts.Now = w.now
		for _, l := range w.lines {
			w.facts.Records = append([]records.Record{l.Record}, w.facts.Records...)
		}
		for _, id := range append([]int64{w.pushed0() + 4, w.pushed0() - 400}, w.pushed...) {
			a := w.facts.Explain(id)
			said[a.Outcome]++
			lacks := w.lacking(id)
			if lacks == nil {
				delivered++
			}
			if (a.Outcome == why.Delivered || a.Outcome == why.Late) && lacks != nil {
				if wrong++; wrong > 3 {
					t.FailNow()
				}
				t.Errorf("seed %d, message %d of %v: %s %q, but client %d does not have it\n%s", seed, id, w.pushed, a.Outcome, a.Text, lacks.nth, w)
			}
		}
	}
	if found := said[why.Delivered] + said[why.Late]; found < delivered/2 {
		t.Errorf("%d messages are called delivered of %d that were: %v", found, delivered, said)
	}
	t.Log(said, delivered)
}

func (w *world) pushed0() int64 {
	if len(w.pushed) == 0 {
		return message.MidAt(w.now)
	}
	return w.pushed[0]
}

func (w *world) String() (text string) {
	for _, m := range w.facts.Kept {
		text += fmt.Sprintf("kept %d after %d\n", m.ID, m.Prev)
	}
	for _, l := range w.lines {
		text += fmt.Sprintf("client %d: %s %s token %d from %d (after %d) to %d, gone by %d %q, sent %d, unacknowledged %d\n",
			l.client.nth, l.Node, l.Address, l.Token, message.MidAt(l.Began), l.After, message.MidAt(l.Ended), message.MidAt(l.GoneBy), l.Reason, l.Sent, l.Unacknowledged)
	}
	return text
}
