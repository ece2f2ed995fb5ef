package why

import (
	"cmp"
	"slices"
	"time"

	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// delivery describes what happened to one message for one client. Each field of type
// *records.Record names a connection of the client, or is nil if no connection fits the field's
// description.
type delivery struct {
	client     *client
	outcome    Outcome
	sent       *records.Record // first connection on which the message was or may have been sent
	lastSent   *records.Record // last connection on which the message was or may have been sent
	received   *records.Record // connection on which the client received the message
	receivedAt time.Time       // when the client received the message
	// proof is the position that first proved that the client has the message. The field received may
	// be nil nevertheless, if no connection is recorded.
	proof      *Position
	readMarker *Position // the client's read marker, if it has reached the message
	// isByPositions means that the outcome is Waiting, Unconfirmed or Unknown, and rests on positions
	// alone.
	isByPositions bool
	// isAbsent means that the client is known not to have received the message. If neither isAbsent
	// nor hasArrived is true, the delivery is only not confirmed.
	isAbsent bool
	// wasRead means that the client read the message from the history. The field received then
	// describes that read.
	wasRead bool
	// isReplaced means that the key is a cache, and that the client received a newer message instead.
	isReplaced bool
	// wasNewest means that the key is a cache, and that the client got the message when it subscribed.
	wasNewest bool
	// first connection on which the client subscribed without asking for the message
	notRequested *records.Record
	// connection on which the client returned, at a time when the message may already have left the
	// store
	returned  *records.Record
	unsent    *records.Record // connection that was open, but on which the message was not sent
	skipped   *records.Record // connection that was so slow that unstored messages were dropped
	uncertain *records.Record // connection that was open, but perhaps had not subscribed yet
	filtered  *records.Record // connection whose filter may have left the message out
}

// traceClient follows the message through the connections of a client.
func (f *Facts) traceClient(c *client, m *target) delivery {
	d := delivery{client: c}
	for i := range c.connections {
		if f.traceConnection(&d, i, m) {
			break
		}
	}
	d.traceReads(m)
	if f.Policy.IsCache {
		f.traceCache(&d, m)
	}
	f.tracePositions(&d, m)
	d.outcome = d.decideOutcome(m)
	if d.hasOnlyPositions(m) && m.isStored() {
		if slices.ContainsFunc(c.positions, func(p *Position) bool { return f.hasLeftPending(p, m) }) {
			d.outcome, d.isByPositions = Unconfirmed, true
		} else if !c.isBehind(m) {
			d.outcome, d.isByPositions = Unknown, true
		} else if m.stored != nil {
			d.outcome, d.isByPositions = Waiting, true
		}
	}
	d.isAbsent = f.provesAbsence(&d, m)
	return d
}

// traceConnection updates d with the client's connection at index, and reports whether the client
// has received the message.
func (f *Facts) traceConnection(d *delivery, index int, m *target) (received bool) {
	r := d.client.connections[index]
	isLater := m.wasPushedBefore(r)
	switch {
	case r.After >= m.id:
		// The client resumed after the message's ID or a later ID. If it can only have learned that
		// ID on its previous connection, the message must have arrived there too, because messages
		// are sent in ID order. The end of a gap proves nothing, because the node has chosen it.
		mayResume := d.lastSent != nil && !f.mayFollowGap(r, m)
		mayResume = mayResume && (d.client.user == "" || !f.predatesRecords(m))
		if mayResume && d.resumesLastSent(index) && mayHaveReceived(d.lastSent, r.After) {
			d.received, d.receivedAt = d.lastSent, maxTime(d.lastSent.Began, m.pushed)
			return true
		}
		d.noteNotRequested(r)
	case isLater && r.After == records.AfterNothing && r.Sent != m.id, isLater && r.Sent != m.id && f.wasReplacedAt(m, r.Began):
		d.noteNotRequested(r)
	// a connection that began after the push cannot get an unstored message
	case isLater && !m.isStored():
	case isLater && r.Sent != m.id && !f.wasStoredAt(m, r.Began):
		d.returned = r
	case wasKilled(r) && !endedBefore(r, m.pushed):
		d.noteSent(r)
	case r.After == records.AfterUnknown, r.After == records.AfterNothing && r.From == 0 && r.Sent > m.id && m.pushed.Sub(r.Began) < time.Millisecond:
		d.uncertain = r
	case r.Sent >= m.id && r.HasFilter:
		d.filtered = r
	case r.Sent >= m.id && r.Skipped && !m.isStored():
		d.skipped = r
	case r.Sent >= m.id:
		d.noteSent(r)
		if f.isAcknowledged(r, m) {
			d.received, d.receivedAt = r, maxTime(r.Began, m.pushed)
			return true
		}
	case r.Open || !endedBefore(r, m.pushed):
		d.unsent = r
	}
	return false
}

// resumesLastSent reports whether the client can have learned the ID after which its connection at
// index resumed only on the connection d.lastSent.
func (d *delivery) resumesLastSent(index int) bool {
	if d.client.user != "" {
		// Any other subscription that has left out the message may have revealed newer IDs.
		return cmp.Or(d.notRequested, d.returned, d.filtered, d.skipped) == nil
	}
	return d.client.resumesPrevious[index] && d.lastSent == d.client.connections[index-1]
}

// wasStoredAt reports whether the message is known to have been in the store at the given time.
func (f *Facts) wasStoredAt(m *target, at time.Time) bool {
	if m.stored != nil {
		return true
	}
	if f.IsReplaced {
		// A deletion that names this ID has removed a later version. This version was gone before.
		return false
	}
	d := f.findDeletion(m.id)
	return d != nil && len(d.IDs) > 0 && d.Time.After(at)
}

// noteNotRequested notes that the client did not ask for the message on the connection r. Only the
// first such connection is kept.
func (d *delivery) noteNotRequested(r *records.Record) {
	if d.notRequested == nil {
		d.notRequested = r
	}
}

// mayAlreadyHave reports whether the client's first recorded connection resumed with exactly the ID
// of the message. The client then either received the message earlier or started its subscription
// at that ID.
func (d *delivery) mayAlreadyHave(m *target) bool {
	return d.notRequested != nil && d.notRequested.After == m.id && d.notRequested == d.client.connections[0]
}

func (d *delivery) noteSent(r *records.Record) {
	d.lastSent = r
	if d.sent == nil {
		d.sent = r
	}
}

// decideOutcome returns the outcome for the client.
func (d *delivery) decideOutcome(m *target) Outcome {
	switch {
	case d.isReplaced, d.wasNewest, d.received != nil && d.receivedAt.Sub(m.pushed) < lateThreshold:
		return Delivered
	case d.received != nil:
		return Late
	case d.filtered != nil && d.sent == nil:
		return Unknown // A position proves nothing, because it also moves past filtered messages.
	case d.proof != nil:
		return Delivered
	case d.sent != nil:
		return Unconfirmed
	case d.uncertain != nil, d.mayAlreadyHave(m):
		return Unknown
	case !m.isStored():
		return NotStored
	case m.stored == nil:
		return Gone
	}
	return Waiting
}

// lateThreshold is the delay from which a delivery counts as late.
const lateThreshold = time.Second

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// endedBefore reports whether the connection r is known to have ended before the given time.
func endedBefore(r *records.Record, d time.Time) bool {
	end := latestEnd(r)
	return !end.IsZero() && end.Before(d)
}

// isAcknowledged reports whether the message, which was sent on r, is known to have arrived. Either
// the application has confirmed it, or the client's machine has acknowledged its bytes.
func (f *Facts) isAcknowledged(r *records.Record, m *target) bool {
	switch {
	case r.Confirmed >= m.id:
		return true
	case r.Unacknowledged < 0, !f.stayedAlive(r, m):
		return false
	}
	return r.Unacknowledged == 0 || minBytesSent(r, m.later) >= r.Unacknowledged
}

// stayedAlive reports whether the client stayed alive long enough after the message was sent for a
// TCP acknowledgement to be trusted. The acknowledgement alone proves little: a proxy acknowledges
// data before its client receives it, and a machine acknowledges data before its program reads it.
// But a client that has stopped receiving also stops sending heartbeats, so its connection would
// have ended soon afterwards.
func (f *Facts) stayedAlive(r *records.Record, m *target) bool {
	sent := maxTime(r.Began, m.pushed)
	end, minAlive := f.Now, minAliveTime
	if !r.Open {
		end = r.Ended
	}
	switch {
	case r.Reason == "heartbeat_timeout":
		end = end.Add(-r.Silent)
		if !r.Proxied {
			minAlive = inFlightTime
		}
	// Without a proxy, the TCP acknowledgement comes from the client's own machine and is trusted.
	// The exception is a connection that ended with the reason "failed", because the client program
	// may have exited without reading the data.
	case !r.Proxied && r.Reason != "failed":
		return true
	// With a long heartbeat interval, the connection of a lost client outlasts minAliveTime. Only
	// Redis clients may stay silent.
	case r.Open && r.Protocol != "redis" && end.Sub(sent) <= r.Silent+inFlightTime:
		return false
	}
	return end.Sub(sent) > minAlive
}

const (
	// minAliveTime is how long a client must stay connected after a message was sent, for the TCP
	// acknowledgement to be trusted. It is longer than most heartbeat intervals.
	minAliveTime = 2 * time.Minute
	// inFlightTime is the minimum time between sending a message and receiving a heartbeat that
	// proves the client was alive when the message arrived. An earlier heartbeat may have been sent
	// while the message was still in transit.
	inFlightTime = 2 * time.Second
)

// minBytesSent returns a lower bound for the total size of those of the given messages that were
// sent on the connection r. It stops counting once the sum reaches r.Unacknowledged. The
// unacknowledged bytes are the last ones sent, so such a sum already proves that all earlier
// messages were acknowledged.
func minBytesSent(r *records.Record, messages []Message) (sum int) {
	for i := range messages {
		if messages[i].ID > r.Sent || sum >= r.Unacknowledged {
			break
		}
		sum += messages[i].minSizeOn(r)
	}
	return sum
}

// minSizeOn returns a lower bound for the size of m on the connection r.
func (m *Message) minSizeOn(r *records.Record) int {
	// assume compression, because browsers negotiate it on WebSocket connections
	if r.Protocol == "websocket" || r.Protocol == "centrifuge" || r.Protocol == "pusher" {
		return m.CompressedBytes
	}
	return m.Bytes
}

// AcknowledgedUpTo returns the ID of the last message that the client of r has certainly received,
// judging by f.Stored and f.Now. It returns 0 if no such message is known.
func (f *Facts) AcknowledgedUpTo(r *records.Record) int64 {
	upTo := f.acknowledgedByPeer(r)
	if !r.Proxied {
		return upTo
	}

	for _, m := range slices.Backward(f.Stored[:f.searchStored(upTo+1)]) {
		if m.ID > max(r.Confirmed, r.From) && f.stayedAlive(r, &target{pushed: message.IDTime(m.ID)}) {
			return m.ID
		}
	}
	return max(0, r.Confirmed)
}

// NeedsMessages reports whether the result of Facts.AcknowledgedUpTo for r depends on Facts.Stored.
func NeedsMessages(r records.Record) bool { return r.Proxied || r.Unacknowledged > 0 }

// acknowledgedByPeer is like AcknowledgedUpTo, but counts a proxy as the client.
func (f *Facts) acknowledgedByPeer(r *records.Record) int64 {
	if r.Unacknowledged == 0 {
		return r.Sent
	}
	left := r.Unacknowledged
	for i := f.searchStored(r.Sent+1) - 1; i >= 0 && left >= 0; i-- {
		if left == 0 {
			return f.Stored[i].ID
		}
		left = max(0, left-f.Stored[i].minSizeOn(r))
	}
	return max(0, r.Confirmed)
}

// deliveries holds the results for the clients that an answer covers.
type deliveries struct {
	known *clientSet // all clients, whether they are covered or not
	all   []delivery
	total int // the number of clients that "all" stands for
	// the clients that are ignored because they had left before the push
	departed []*client
	// the clients that are ignored because they seem to be new, although they may have had their
	// positions before the push
	mayBeMembers []*client
	lockedOut    []*client // the clients that are ignored because of Facts.isLockedOut

	// refused lists the refused attempts to subscribe, oldest first, starting when the first of the
	// traced clients went offline. If no client ever subscribed, it lists all refused attempts.
	refused []*records.Record
	// refusedWithoutKey lists attempts that were refused before the client had named its keys. It
	// includes only attempts with the address, token or user of a traced client.
	refusedWithoutKey []*records.Record
	// possibleRefusals lists the attempts since shortly before the push that cannot be attributed to
	// the key or the user. It is set only if no connection is recorded with which to compare them.
	possibleRefusals []*records.Record
	// possible is a connection whose keys are not fully recorded, so that it may have subscribed to
	// this key, and that had not ended before the push. It is nil if there is no such connection.
	possible *records.Record
}

// A client that left less than recentlyLeftWindow before the push is still expected to get the
// message.
const recentlyLeftWindow = 2 * time.Minute

// traceClients traces the message for each client that should have it. These are the clients that
// were connected at the time of the push or shortly before, and earlier clients that have returned
// since. If there are no such clients, traceClients uses the clients that first connected after the
// push. If there are none of those either, it uses the clients that left before the push. The
// rules for users differ in some points; see Facts.isExcused and Facts.countsByPosition.
//
// The result reuses the memory of buffer, which may be nil.
func (f *Facts) traceClients(known *clientSet, m *target, buffer []delivery) (found deliveries) {
	found.known, m.unassigned = known, f.findUnassigned(known, m)
	for _, r := range known.possible {
		if !endedBefore(r, m.pushed) {
			found.possible = r
		}
	}
	var departed []*client
	expected, newClients := make([]*client, 0, len(known.all)), make([]*client, 0, len(known.all))
	for i := range known.all {
		switch c := &known.all[i]; {
		case f.countsByPosition(c, m):
			expected = append(expected, c)
		case len(c.connections) == 0:
			if m.isStored() {
				newClients = append(newClients, c)
			}
		case c.onlyReads && c.findRead(m.id) == nil:
		case c.isNew(m):
			newClients = append(newClients, c)
		case f.isExcused(c, m):
			departed = append(departed, c)
		case c.lastConnection().Began.After(m.pushed) || c.wasConnectedAt(m.pushed.Add(-recentlyLeftWindow)):
			expected = append(expected, c)
		default:
			departed = append(departed, c)
		}
	}
	trace := func(clients []*client) []delivery {
		all := slices.Grow(buffer[:0], len(clients))
		for _, c := range clients {
			all = append(all, f.traceClient(c, m))
		}
		return all
	}
	switch {
	case len(expected) > 0:
		found.all, found.departed = trace(expected), departed
	case len(newClients) > 0:
		found.all, found.departed = withoutNewUsers(trace(newClients)), departed
	default:
		found.all = trace(departed)
	}

	found.mayBeMembers = findPossibleMembers(newClients, found.all, m)
	found.all, found.lockedOut = f.splitLockedOut(found.all)
	for i := range found.all {
		found.total += found.all[i].client.count()
	}
	found.addRefusals(known, m)
	return found
}

// addRefusals adds the refused attempts that may explain why clients were offline.
func (found *deliveries) addRefusals(known *clientSet, m *target) {
	if len(found.all) == 0 || len(found.all) == 1 && found.all[0].client.isUnrecorded() {
		found.addPossibleRefusals(known, m)
	}
	if len(found.all) == 0 {
		found.refused = known.refused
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
	for _, r := range known.refusedWithoutKey {
		if !r.Ended.Before(since) && slices.ContainsFunc(found.all, func(d delivery) bool { return d.client.resembles(r) }) {
			found.refusedWithoutKey = append(found.refusedWithoutKey, r)
		}
	}
}

func (found *deliveries) addPossibleRefusals(known *clientSet, m *target) {
	for _, r := range slices.Concat(known.refusedWithoutKey, known.refusedWithoutUser) {
		isAttributed := len(found.all) > 0 && r.User != ""
		if !isAttributed && r.Ended.After(m.pushed.Add(-recentlyLeftWindow)) {
			found.possibleRefusals = append(found.possibleRefusals, r)
		}
	}
	slices.SortStableFunc(found.possibleRefusals, func(a, b *records.Record) int { return a.Began.Compare(b.Began) })
}

// isUnrecorded reports whether no subscription of the client is recorded.
func (c *client) isUnrecorded() bool { return len(c.connections) == 0 || c.onlyReads }

// offlineSince returns when the client's last connection before the push ended, or the time of the
// push if the client was connected then, with millisecond precision like the records. Without
// connections, it returns a time shortly before the push.
func (d *delivery) offlineSince(m *target) (since time.Time) {
	if len(d.client.connections) == 0 {
		return m.pushed.Add(-recentlyLeftWindow)
	}
	for _, r := range d.client.connections {
		switch end := latestEnd(r); {
		case r.Began.After(m.pushed):
			return since
		case end.IsZero(), end.After(m.pushed):
			return m.pushed.Truncate(time.Millisecond)
		default:
			since = maxTime(since, end)
		}
	}
	return since
}

// isNew reports whether the client first connected after the push. If its first known connection
// resumed after a message older than m, the client is not new: it must have received that message
// earlier, from another address.
func (c *client) isNew(m *target) bool {
	first := c.connections[0]
	return m.wasPushedBefore(first) && (first.After <= 0 || first.After >= m.id)
}

// wasConnectedAt reports whether the client has a connection that had not ended by the given time.
func (c *client) wasConnectedAt(d time.Time) bool {
	return c.mayBeConnected || c.lastEnd.After(d)
}

// describeRefusals describes how often and why the client was refused between going offline and
// receiving the message. The results are empty if it was never refused.
func (found *deliveries) describeRefusals(m *target, d *delivery) (how, reason, advice string) {
	since := d.offlineSince(m)
	n, last := d.countRefusals(found.refused, since, len(found.all) > 1)
	how = "it was refused"
	if last == nil {
		n, last = d.countRefusals(found.refusedWithoutKey, since, true)
		if last == nil || last.User == "" || d.client.user == "" {
			how = "a client at its address was refused"
		}
	}
	if last == nil {
		return "", "", ""
	}
	if n > 1 {
		how += " " + formatNumber(n) + " times"
	}
	c := findCause(last)
	return how, c.sentence, c.advice
}

// countRefusals counts the client's refused attempts among the given records, from the given time
// until the client received the message. It also returns the record of the last attempt, or nil. If
// onlySimilar is set, it counts only attempts with the client's address or token, because other
// clients may have made the rest.
func (d *delivery) countRefusals(all []*records.Record, since time.Time, onlySimilar bool) (n int, last *records.Record) {
	for _, r := range all {
		if r.Ended.Before(since) || d.received != nil && r.Began.After(d.receivedAt) || (onlySimilar || r.User != "" && d.client.user != "") && !d.client.resembles(r) {
			continue
		}
		n, last = n+max(r.Refused, 1), r
	}
	return n, last
}

// resembles reports whether the attempt r has the address or token of one of the client's
// connections. If both the attempt and the client have a user, only the user counts.
func (c *client) resembles(r *records.Record) bool {
	if r.User != "" && c.user != "" {
		return r.User == c.user
	}
	for _, own := range c.connections {
		if similarityScore(own, r) > 0 {
			return true
		}
	}
	return false
}

// countAttempts returns the total number of refused attempts in the records.
func countAttempts(refused []*records.Record) (n int) {
	for _, r := range refused {
		n += r.Refused
	}
	return n
}
