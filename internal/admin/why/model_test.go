package why_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/testkit/testenv"
)

// model is a simple model of a key. Clients connect, leave and lose their network, nodes are
// killed, and messages are pushed, expire and are deleted. The model tracks which client has which
// message, and the records that the nodes would have.
type model struct {
	*rand.Rand
	now         time.Time
	clients     []*modelClient
	connections []*modelConnection
	pushed      []int64
	facts       why.Facts
}

type modelClient struct {
	index            int
	host             byte
	token            uint32
	last             int64 // highest ID that the client has received
	has              map[int64]bool
	connection       *modelConnection // nil while the client is offline
	connectedPeriods []period         // periods during which a node considered the client connected
}

type period struct{ from, to time.Time }

// modelConnection is a simulated connection, together with the record that its node would keep.
type modelConnection struct {
	records.Record
	client *modelClient
	isDead bool // the network is lost, and the node has not noticed
	// hangs applies only if isDead is set. It means that the client program hangs, but its machine
	// still acknowledges data.
	hangs bool
	since time.Time
}

func newModel(seed uint64) *model {
	w := &model{Rand: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1_797_000_000, 0)}
	for i := range 1 + w.IntN(4) {
		w.clients = append(w.clients, &modelClient{index: i, host: byte(10 * (i + 1)), token: uint32(1000 * (i + 1)), has: map[int64]bool{}})
	}
	return w
}

const messageSize = 100

func (w *model) step() {
	w.now = w.now.Add(time.Duration(1+w.IntN(90_000)) * time.Millisecond)
	c := w.clients[w.IntN(len(w.clients))]
	switch w.IntN(12) {
	case 0, 1, 2, 3:
		w.push(w.IntN(5) > 0)
	case 4, 5, 6:
		if c.connection == nil || c.connection.isDead {
			w.connect(c)
		}
	case 7:
		if c.connection != nil && !c.connection.isDead {
			w.closeConnection(c.connection, "peer_closed")
			c.connection = nil
		}
	case 8:
		if c.connection != nil && !c.connection.isDead {
			c.connection.isDead, c.connection.hangs, c.connection.since = true, w.IntN(2) == 0, w.now
		}
	case 9:
		w.closeDeadConnections()
	case 10:
		w.kill(fmt.Sprint("n", w.IntN(3)))
	case 11:
		w.removeMessage()
	}
}

func (w *model) closeDeadConnections() {
	for _, l := range w.connections {
		if l.Open && l.isDead {
			l.Silent = w.now.Sub(l.since)
			w.closeConnection(l, "heartbeat_timeout")
		}
	}
}

func (w *model) push(isStored bool) {
	id := message.IDAt(w.now)
	w.pushed = append(w.pushed, id)
	if isStored {
		w.facts.Stored = append(w.facts.Stored, why.Message{ID: id, Prev: w.facts.Last, Bytes: messageSize - 20, CompressedBytes: messageSize / 2, Expires: w.now.Add(time.Hour * 99)})
		w.facts.Last = id
	}
	for _, l := range w.connections {
		if !l.Open {
			continue
		}
		l.Sent = id
		if l.isDead && !l.hangs {
			l.Unacknowledged += messageSize
		}
		// The first message after the loss of the network may still reach the client, with only its
		// TCP acknowledgement being lost.
		if !l.isDead || !l.hangs && w.IntN(4) == 0 && l.Unacknowledged == messageSize && l.client.connection == l {
			l.client.receive(id)
		}
	}
}

func (c *modelClient) receive(id int64) {
	c.has[id] = true
	c.last = max(c.last, id)
}

func (w *model) connect(c *modelClient) {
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
	l := &modelConnection{
		client: c,
		Node:   fmt.Sprint("n", w.IntN(3)), Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, c.host}), uint16(1024+w.IntN(9999))),
		Protocol: "tcp", Began: w.now, After: after, Token: c.token, Open: true,
	}
	if after == records.AfterNothing && len(w.pushed) > 0 {
		l.From = w.pushed[len(w.pushed)-1]
	}
	for _, m := range w.facts.Stored {
		if after >= 0 && m.ID > after {
			l.Sent = m.ID
			c.receive(m.ID)
		}
	}
	c.connection, w.connections = l, append(w.connections, l)
	c.connectedPeriods = append(c.connectedPeriods, period{from: w.now})
}

func (w *model) closeConnection(l *modelConnection, reason string) {
	l.Open, l.Ended, l.Reason = false, w.now, reason
	l.client.leave(l, w.now)
	if l.client.connection == l {
		l.client.connection = nil
	}
}

// leave records that the node has noticed the end of the connection l.
func (c *modelClient) leave(l *modelConnection, now time.Time) {
	for i := range c.connectedPeriods {
		if c.connectedPeriods[i].from.Equal(l.Began) {
			c.connectedPeriods[i].to = now
		}
	}
}

func (w *model) kill(node string) {
	for _, l := range w.connections {
		if l.Open && l.Node == node {
			w.closeConnection(l, "")
			l.Ended, l.KilledBefore = time.Time{}, w.now.Add(time.Second)
			// In half of the cases, the record has the last time at which the node was known to be
			// alive (AliveAt). The client may then reconnect to another node before KilledBefore,
			// the latest possible time of the kill.
			if w.IntN(2) == 0 {
				l.AliveAt = w.now.Add(-time.Duration(w.IntN(10_000)) * time.Millisecond)
				if !l.AliveAt.After(l.Began) {
					l.AliveAt = l.Began.Add(time.Millisecond)
				}
				l.KilledBefore = l.AliveAt.Add(15 * time.Second)
			}
			l.Sent, l.Unacknowledged = 0, 0
		}
	}
	w.now = w.now.Add(2 * time.Second)
}

func (w *model) removeMessage() {
	if len(w.facts.Stored) == 0 {
		return
	}
	at := 0 // by default, remove the oldest message, as if it had expired
	if w.IntN(2) == 0 {
		at = w.IntN(len(w.facts.Stored))
		w.facts.Deletions = append(w.facts.Deletions, why.Deletion{Time: w.now, By: "shop", IDs: []int64{w.facts.Stored[at].ID}})
	}
	w.facts.Stored = append(w.facts.Stored[:at:at], w.facts.Stored[at+1:]...)
}

// findClientWithout returns a client that should have the message but does not, or nil.
func (w *model) findClientWithout(id int64) *modelClient {
	pushed, expected, has := message.IDTime(id), 0, 0
	var lacking *modelClient
	for _, c := range w.clients {
		if c.has[id] {
			has++
		}
		if !c.shouldReceive(pushed) {
			continue
		}
		expected++
		if !c.has[id] {
			lacking = c
		}
	}
	if expected == 0 && has == 0 {
		return w.clients[0]
	}
	return lacking
}

// shouldReceive reports whether the client is expected to receive a message pushed at the given
// time. That is the case if it was connected then or shortly before, or if it had left earlier and
// returned later.
func (c *modelClient) shouldReceive(at time.Time) bool {
	wasConnected := false
	for _, s := range c.connectedPeriods {
		if s.from.After(at) {
			return wasConnected
		}
		wasConnected = true
		if s.to.IsZero() || s.to.After(at.Add(-2*time.Minute)) {
			return true
		}
	}
	return false
}

// A message is reported as delivered only if every client that should have it has received it.
func TestDeliveredIsNeverReportedWrongly(t *testing.T) {
	t.Parallel()
	outcomes, delivered, wrong := map[why.Outcome]int{}, 0, 0
	for seed := range testenv.Seeds(3000) {
		w := newModel(seed)
		for range 10 + w.IntN(40) {
			w.step()
		}
		w.closeDeadConnections() // a hanging program is undetectable until its connection ends
		w.facts.Now = w.now
		for _, l := range w.connections {
			w.facts.Records = append([]records.Record{l.Record}, w.facts.Records...)
		}
		for _, id := range append([]int64{w.firstPushedID() + 4, w.firstPushedID() - 400}, w.pushed...) {
			a := w.facts.Explain(id)
			outcomes[a.Outcome]++
			lacking := w.findClientWithout(id)
			if lacking == nil {
				delivered++
			}
			if (a.Outcome == why.Delivered || a.Outcome == why.Late) && lacking != nil {
				wrong++
				if wrong > 3 {
					t.FailNow()
				}
				t.Errorf("seed %d, message %d of %v: %s %q, but client %d does not have it\n%s", seed, id, w.pushed, a.Outcome, a.Text, lacking.index, w)
			}
		}
	}
	if found := outcomes[why.Delivered] + outcomes[why.Late]; found < delivered/2 {
		t.Errorf("%d messages are called delivered of %d that were: %v", found, delivered, outcomes)
	}
	t.Log(outcomes, delivered)
}

func (w *model) firstPushedID() int64 {
	if len(w.pushed) == 0 {
		return message.IDAt(w.now)
	}
	return w.pushed[0]
}

func (w *model) String() (text string) {
	for _, m := range w.facts.Stored {
		text += fmt.Sprintf("kept %d after %d\n", m.ID, m.Prev)
	}
	for _, l := range w.connections {
		text += fmt.Sprintf("client %d: %s %s token %d from %d (after %d) to %d, gone by %d %q, sent %d, unacknowledged %d\n",
			l.client.index, l.Node, l.Address, l.Token, message.IDAt(l.Began), l.After, message.IDAt(l.Ended), message.IDAt(l.KilledBefore), l.Reason, l.Sent, l.Unacknowledged)
	}
	return text
}
