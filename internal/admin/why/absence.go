package why

import (
	"slices"
	"time"

	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// A lack of proof that a message has arrived is no proof that it has not. An answer says "not
// received" or "missed" only if the records show all connections that the client can have had, and
// none of them can have carried the message. Otherwise it says "not confirmed".

// provesAbsence reports whether the client of d is known not to have received the message.
func (f *Facts) provesAbsence(d *delivery, m *target) bool {
	// An inbox can be listed by requests that leave no record.
	if d.hasArrived() || d.outcome == Unknown || f.Policy.IsInbox || !f.hasAllRecords(m) {
		return false
	}

	c := d.client.whole()
	connections := c.connections
	if d.client.isDevice() {
		connections = c.connectionsOf(d.client.positions[0])
	}
	carried := func(r *records.Record) bool { return f.mayHaveCarried(r, m) }
	claims := func(p *Position) bool {
		// The reads of a consumer group leave no connection record.
		return f.proves(p, m) && f.wasStoredAt(m, p.Time) || m.isStored() && f.groupOf(p, m).Last >= m.id
	}
	if slices.ContainsFunc(connections, carried) || slices.ContainsFunc(d.client.positions, claims) {
		return false
	}
	return c.findRead(m.id) == nil && !m.unassigned.mayInclude(c, m)
}

// hasAllRecords reports whether the facts have every connection that was open at or after the push.
func (f *Facts) hasAllRecords(m *target) bool {
	wasShared := f.WasShared != nil && f.WasShared(m.pushed)
	return len(f.Missing) == 0 && !f.HasMoreRecords && !m.earliest.Before(f.completeSince()) && !wasShared
}

// completeSince returns the time from which the nodes that were asked have had all connections.
func (f *Facts) completeSince() time.Time {
	since := f.Since
	for _, d := range f.Departures {
		since = maxTime(since, d.Time)
	}
	return since
}

// describeDepartures returns a clause that names the nodes which have left since the push, or "".
func (f *Facts) describeDepartures(m *target) string {
	var names []string
	for _, d := range f.Departures {
		if m.earliest.Before(d.Time) {
			names = append(names, d.Node)
		}
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return names[0] + " has left the cluster since the push"
	}
	return joinFew(names) + " have left the cluster since the push"
}

// mayHaveCarried reports whether the message may have been sent on the connection r.
func (f *Facts) mayHaveCarried(r *records.Record, m *target) bool {
	switch {
	case r.After >= m.id:
		return false
	case r.Sent == m.id:
		return true
	case m.wasPushedBefore(r):
		wantsOnlyNew := r.After == records.AfterNothing && !f.Policy.IsCache
		if r.After != records.AfterUnknown && (wantsOnlyNew || !m.isStored() || f.wasGoneAt(m, r.Began)) {
			return false
		}
	}
	return r.Sent > m.id || wasKilled(r) && !endedBefore(r, m.pushed)
}

// wasGoneAt reports whether the message is known to have left the store before the given time.
// Nothing records when a message has expired, so both wasGoneAt and wasStoredAt may be false.
func (f *Facts) wasGoneAt(m *target, at time.Time) bool {
	if m.stored != nil {
		return false
	}
	if d := f.findDeletion(m.id); d != nil && !d.Time.After(at) {
		return true
	}
	// Only a push replaces or displaces a message.
	return (f.IsReplaced || f.Full) && !message.IDTime(f.Last).After(at)
}

// unassigned describes the connections that may have carried a message, and that may belong to
// another client than the one for which they are counted.
type unassigned struct {
	// lastWithoutUser is when the last such connection without a user began, or zero. Any client
	// that has changed its address and its token looks like a new client.
	lastWithoutUser time.Time
	// withPatterns holds the users of the connections whose keys are not fully recorded, including ""
	// for connections without a user.
	withPatterns map[string]bool
}

func (f *Facts) findUnassigned(known *clientSet, m *target) (u unassigned) {
	for i := range known.all {
		for _, r := range known.all[i].connections {
			if r.User == "" && r.Began.After(u.lastWithoutUser) && f.mayHaveCarried(r, m) {
				u.lastWithoutUser = r.Began
			}
		}
	}

	u.withPatterns = make(map[string]bool)
	for _, r := range known.possible {
		if !endedBefore(r, m.pushed) {
			u.withPatterns[r.User] = true
		}
	}
	return u
}

// mayInclude reports whether c may have got the message on a connection that is not counted for c.
func (u *unassigned) mayInclude(c *client, m *target) bool {
	switch {
	case u.withPatterns[c.user]:
		return true
	case c.user != "":
		return false
	case len(c.connections) == 0: // Its token may be shared, and its reads are not recorded.
		return true
	case u.lastWithoutUser.IsZero():
		return false
	}

	first := c.connections[0]
	hadLeft := endedBefore(first, u.lastWithoutUser) || wasKilled(first) || mayBeDead(first)
	return m.wasPushedBefore(c.lastConnection()) || hadLeft && first.Began.Before(u.lastWithoutUser)
}

// verdict returns the first words of a text about a message that is not known to have arrived.
func (d *delivery) verdict() string {
	if d.isAbsent {
		return "Not received"
	}
	return "Not confirmed"
}

// verdictAbout is like verdict, but continues with the names of clients.
func verdictAbout(isAbsent bool, names string) string {
	if isAbsent {
		return "Not received by " + names + "."
	}
	return "Not confirmed for " + names + "."
}
