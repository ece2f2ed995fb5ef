package why

import (
	"slices"
	"time"

	"gopush/internal/records"
)

// fate is the result of tracing the message for one client. A record field is nil if there is no
// such connection.
type fate struct {
	client    *client
	outcome   Outcome
	sent      *records.Record // first connection on which the message was or may have been sent
	last      *records.Record // the last such connection
	received  *records.Record // connection on which the client received the message
	at        time.Time       // when the client received the message
	refrained *records.Record // first connection that did not ask for the message
	returned  *records.Record // asked for the message, which may no longer have been stored
	behind    *records.Record // was connected, but the message was not sent on it
	skipped   *records.Record // was too slow, so unstored messages were dropped
	unsure    *records.Record // was connected, but perhaps had not subscribed yet
}

// fateOf follows the message through the connections of a client.
func (f *Facts) fateOf(c *client, m *subject) fate {
	t := fate{client: c}
	for i := range c.connections {
		if f.passes(&t, i, m) {
			break
		}
	}
	t.outcome = t.judge(m)
	return t
}

// passes updates t with the nth connection of the client, and reports whether the client has
// received the message.
func (f *Facts) passes(t *fate, nth int, m *subject) (received bool) {
	r := t.client.connections[nth]
	isLater := m.isBefore(r)
	switch {
	case r.After >= m.id:
		// The resume position proves that the message had arrived.
		if t.last != nil && t.client.follows[nth] && t.last == t.client.connections[nth-1] && mayHave(t.last, r.After) {
			t.received, t.at = t.last, latest(t.last.Began, m.pushed)
			return true
		}
		t.refrain(r)
	case isLater && r.After == records.AfterNothing && r.Sent != m.id:
		t.refrain(r)
	case isLater && !m.isStored(): // only connected clients get an unstored message
	case isLater && r.Sent != m.id && !f.existed(m, r.Began):
		t.returned = r
	case wasKilled(r) && !endedBefore(r, m.pushed):
		t.noteSent(r)
	case r.After == records.AfterUnknown, r.After == records.AfterNothing && r.From == 0 && r.Sent > m.id && m.pushed.Sub(r.Began) < time.Millisecond:
		t.unsure = r
	case r.Sent >= m.id && r.Skipped && !m.isStored():
		t.skipped = r
	case r.Sent >= m.id:
		t.noteSent(r)
		if f.isAcknowledged(r, m) {
			t.received, t.at = r, latest(r.Began, m.pushed)
			return true
		}
	case r.Open || !endedBefore(r, m.pushed):
		t.behind = r
	}
	return false
}

// existed reports whether the message is known to have been in the store at the given time.
func (f *Facts) existed(m *subject, at time.Time) bool {
	if m.kept != nil {
		return true
	}
	d := f.deletionOf(m.id)
	return d != nil && len(d.IDs) > 0 && d.Time.After(at)
}

// refrain notes the first connection with which the client did not ask for the message.
func (t *fate) refrain(r *records.Record) {
	if t.refrained == nil {
		t.refrained = r
	}
}

// perhapsHas reports whether the client's first recorded connection resumed right after the
// message. The client then either received the message or started its subscription at that ID.
func (t *fate) perhapsHas(m *subject) bool {
	return t.refrained != nil && t.refrained.After == m.id && t.refrained == t.client.connections[0]
}

func (t *fate) noteSent(r *records.Record) {
	if t.last = r; t.sent == nil {
		t.sent = r
	}
}

// judge returns the outcome for the client.
func (t *fate) judge(m *subject) Outcome {
	switch {
	case t.received != nil && t.at.Sub(m.pushed) < tolerance:
		return Delivered
	case t.received != nil:
		return Late
	case t.sent != nil:
		return Unconfirmed
	case t.unsure != nil, t.perhapsHas(m):
		return Unknown
	case !m.isStored():
		return NotStored
	case m.kept == nil:
		return Gone
	}
	return Waiting
}

// tolerance is the delay from which a delivery counts as late.
const tolerance = time.Second

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// endedBefore reports whether a connection is known to have ended before t.
func endedBefore(r *records.Record, t time.Time) bool {
	end := endOf(r)
	return !end.IsZero() && end.Before(t)
}

// isAcknowledged reports whether the message, which was sent on r, is known to have arrived. Either
// the application has confirmed it, or the client's machine has acknowledged its bytes.
func (f *Facts) isAcknowledged(r *records.Record, m *subject) bool {
	switch {
	case r.Confirmed >= m.id:
		return true
	case r.Unacknowledged < 0, !f.livedOn(r, m):
		return false
	}
	return r.Unacknowledged == 0 || bytesUpTo(r, m.later) >= r.Unacknowledged
}

// livedOn reports whether the client stayed alive long enough after the message was sent for a TCP
// acknowledgement to be trusted. A proxy acknowledges data before its client receives it, and a
// machine acknowledges data before its program reads it. But a client that does not receive data
// sends no heartbeats either, so its connection ends soon.
func (f *Facts) livedOn(r *records.Record, m *subject) bool {
	end, enough := f.Now, livesOn
	if !r.Open {
		end = r.Ended
	}
	switch {
	case r.Reason == "heartbeat_timeout":
		if end = end.Add(-r.Silent); !r.Proxied {
			enough = crossing
		}
	// "failed" also occurs if a program exits with unread data
	case !r.Proxied && r.Reason != "failed":
		return true
	}
	return end.Sub(latest(r.Began, m.pushed)) > enough
}

const (
	livesOn  = 2 * time.Minute // longer than most heartbeat intervals
	crossing = 2 * time.Second // a message and a heartbeat may be in flight at the same time
)

// bytesUpTo returns a lower bound for the total size of the given messages that were sent on r.
// Unacknowledged bytes are at the end of the stream. So a message is acknowledged if the messages
// after it add up to at least r.Unacknowledged, and bytesUpTo stops counting there.
func bytesUpTo(r *records.Record, messages []Message) (sum int) {
	for i := range messages {
		if messages[i].ID > r.Sent || sum >= r.Unacknowledged {
			break
		}
		sum += messages[i].on(r)
	}
	return sum
}

// on returns a lower bound for the size of m on the connection r.
func (m *Message) on(r *records.Record) int {
	if r.Speaks == "websocket" || r.Speaks == "centrifuge" { // browsers negotiate compression
		return m.Packed
	}
	return m.Bytes
}

// AcknowledgedUpTo returns the ID of the last message that the client of r has certainly received,
// judging by f.Kept. It returns 0 if no such message is known.
func (f *Facts) AcknowledgedUpTo(r *records.Record) int64 {
	if r.Unacknowledged == 0 {
		return r.Sent
	}
	left := r.Unacknowledged
	for i := f.from(r.Sent+1) - 1; i >= 0 && left >= 0; i-- {
		if left == 0 {
			return f.Kept[i].ID
		}
		left = max(0, left-f.Kept[i].on(r))
	}
	return max(0, r.Confirmed)
}

// fates holds the results for the clients that an answer covers.
type fates struct {
	all  []fate
	left int // number of other clients, which left before the push and stayed away

	// refused lists the refused attempts since the clients went offline, oldest first. If no client
	// ever subscribed, it lists all of them.
	refused []*records.Record
	// unnamed lists refused attempts whose key is unknown, if their address or token matches one of
	// the clients. If there are no clients, it lists all such attempts since shortly before the
	// push.
	unnamed []*records.Record
	// perhaps is a connection that may have subscribed to the key and had not ended before the
	// push, or nil.
	perhaps *records.Record
}

// A client that left less than recently before the push is still expected to get the message.
const recently = 2 * time.Minute

// follow traces the message for each client that should have it. These are the clients that were
// connected at the time of the push or shortly before, and those that have returned since. If there
// are none, follow uses the clients that first connected after the push, or else those that have
// left.
func (f *Facts) follow(known *clients, m *subject) (found fates) {
	for _, r := range known.perhaps {
		if !endedBefore(r, m.pushed) {
			found.perhaps = r
		}
	}
	var expected, fresh, gone []*client
	for i := range known.all {
		switch c := &known.all[i]; {
		case c.isNew(m):
			fresh = append(fresh, c)
		case c.last().Began.After(m.pushed) || c.wasHere(m.pushed.Add(-recently)):
			expected = append(expected, c)
		default:
			gone = append(gone, c)
		}
	}
	switch {
	case len(expected) > 0:
		found.left = len(gone)
	case len(fresh) > 0:
		expected, found.left = fresh, len(gone)
	default:
		expected = gone
	}
	found.all = make([]fate, len(expected))
	for i, c := range expected {
		found.all[i] = f.fateOf(c, m)
	}
	found.addRefusals(known, m)
	return found
}

// addRefusals adds the refused attempts that may explain why clients were offline.
func (found *fates) addRefusals(known *clients, m *subject) {
	if len(found.all) == 0 {
		found.refused = known.refused
		for _, r := range known.unnamed {
			if r.Ended.After(m.pushed.Add(-recently)) {
				found.unnamed = append(found.unnamed, r)
			}
		}
		return
	}
	since := found.all[0].offlineSince(m)
	for i := range found.all {
		if at := found.all[i].offlineSince(m); at.Before(since) {
			since = at
		}
	}
	for _, r := range known.refused {
		if !r.Ended.Before(since) {
			found.refused = append(found.refused, r)
		}
	}
	for _, r := range known.unnamed {
		if !r.Ended.Before(since) && slices.ContainsFunc(found.all, func(t fate) bool { return t.client.resembles(r) }) {
			found.unnamed = append(found.unnamed, r)
		}
	}
}

// offlineSince returns when the client's last connection before the push ended, or the time of the
// push if the client was connected then. The result has millisecond precision, like the records.
func (t *fate) offlineSince(m *subject) (since time.Time) {
	for _, r := range t.client.connections {
		switch end := endOf(r); {
		case r.Began.After(m.pushed):
			return since
		case end.IsZero(), end.After(m.pushed):
			return m.pushed.Truncate(time.Millisecond)
		default:
			since = latest(since, end)
		}
	}
	return since
}

// isNew reports whether the client first connected after the push. A client that resumed after an
// older message is not new: it must have been connected before, from another address.
func (c *client) isNew(m *subject) bool {
	first := c.connections[0]
	return m.isBefore(first) && (first.After <= 0 || first.After >= m.id)
}

// wasHere reports whether a connection of the client had not ended at t.
func (c *client) wasHere(t time.Time) bool {
	return c.isHere || c.until.After(t)
}

// refusals describes how often and why the client was refused between going offline and receiving
// the message. The results are empty if it was never refused.
func (found *fates) refusals(m *subject, t *fate) (how, why, do string) {
	since := t.offlineSince(m)
	n, last := t.refusedBy(found.refused, since, len(found.all) > 1)
	if how = "it was refused"; last == nil {
		n, last = t.refusedBy(found.unnamed, since, true)
		how = "a client at its address was refused"
	}
	if last == nil {
		return "", "", ""
	}
	if n > 1 {
		how += " " + number(n) + " times"
	}
	c := causeOf(last)
	return how, c.sentence, c.do
}

// refusedBy counts the client's refused attempts in all from the time since on, and returns the
// last such record, or nil. If onlySimilar is set, it counts only attempts with the client's
// address or token, because other clients may have made the rest.
func (t *fate) refusedBy(all []*records.Record, since time.Time, onlySimilar bool) (n int, last *records.Record) {
	for _, r := range all {
		if r.Ended.Before(since) || t.received != nil && r.Began.After(t.at) || onlySimilar && !t.client.resembles(r) {
			continue
		}
		n, last = n+max(r.Refused, 1), r
	}
	return n, last
}

// resembles reports whether the attempt r has the address or token of one of the client's
// connections.
func (c *client) resembles(r *records.Record) bool {
	for _, own := range c.connections {
		if resemblance(own, r) > 0 {
			return true
		}
	}
	return false
}

// attempts returns the total number of refused attempts in the records.
func attempts(refused []*records.Record) (n int) {
	for _, r := range refused {
		n += r.Refused
	}
	return n
}
