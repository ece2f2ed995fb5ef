package why

import (
	"slices"

	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// A receipt covers all earlier messages, including those that its device has never handled. Even a
// message that has reached the device's machine can be among them: the program restarts before it
// handles the message, the message expires, and the program acknowledges the next one. So a
// position proves that a message was handled only if the device cannot have skipped the message on
// its way to that position.

// provesHandling reports whether the position p of c shows that the app has handled the message.
func (f *Facts) provesHandling(c *client, p *Position, m *target) bool {
	switch {
	case p.ID < m.id, p.wasEnrolledAfter(m) && !f.Policy.IsInbox: // An inbox shows the message as read.
		return false
	case f.hasLeftPending(p, m):
		return false
	case p.IsReadMarker() && f.proves(p, m), !c.isDevice() && c.findRead(m.id) != nil:
		return true
	}

	way := f.followWay(c.whole(), p, m)
	switch {
	case way.hasResumedAfter:
		return true
	case way.mayHaveSkipped:
		return p.ID == m.id && !way.mayNameSkipped
	case way.carrier != nil && mayHaveReceived(way.carrier, p.ID) && f.hasAllRecords(m):
		return true
	}
	return f.proves(p, m) && !f.mayHideGap(c.whole(), p, m)
}

// mayHideGap reports whether p may have reached the message on a connection that is not recorded
// for c, and on which a Centrifuge SDK has acknowledged only the gap that the message has left.
func (f *Facts) mayHideGap(c *client, p *Position, m *target) bool {
	if p.IsReadMarker() || f.wasStoredAt(m, p.Time) {
		return false
	}

	isRecorded := !p.Time.Before(f.completeSince()) && len(f.Missing) == 0 && (c.user != "" || len(c.connections) > 0)
	usesOtherProtocol := func(r *records.Record) bool { return r.Protocol != "centrifuge" && c.isUsedBy(r, p) }
	return !isRecorded && !slices.ContainsFunc(c.connections, usesOtherProtocol)
}

// A way is what the records show about how a device has reached its position.
type way struct {
	// carrier is the last connection on which the device can have got later messages only after the
	// message in question. It may be nil.
	carrier *records.Record
	// hasResumedAfter means that the device has itself asked for the messages after that message.
	hasResumedAfter bool
	mayHaveSkipped  bool
	// mayNameSkipped means that the position can even be the exact ID of the skipped message.
	mayNameSkipped bool
}

// followWay follows the holder of p through the connections of c, until the position last moved.
func (f *Facts) followWay(c *client, p *Position, m *target) (w way) {
	for _, r := range c.connectionsOf(p) {
		switch {
		case r.Began.After(p.Time):
			return w
		case r.Sent < m.id && endedBefore(r, m.pushed):
		case f.mayFollowGap(r, m), r.HasFilter: // The next pong acknowledges what was left out.
			w.mayHaveSkipped, w.mayNameSkipped = true, true
		case r.After >= m.id && w.mayHaveSkipped:
			w.mayNameSkipped = true
		case r.After >= m.id:
			if w.carrier != nil && mayHaveReceived(w.carrier, r.After) {
				w.carrier = r
				w.hasResumedAfter = w.hasResumedAfter || !p.IsReadMarker() && c.isUsedBy(r, p)
			}
		case f.mayHaveLeftOut(r, m):
			// A receipt for an unstored message moves the position to the last stored message.
			w.mayHaveSkipped, w.mayNameSkipped = true, w.mayNameSkipped || mayHaveReceived(r, m.id+1)
		case r.After != records.AfterUnknown && mayHaveReceived(r, m.id):
			w.carrier = r
		}
	}
	return w
}

// mayHaveLeftOut reports whether the connection r, which has not resumed after the message, may
// have carried later messages without carrying this one.
func (f *Facts) mayHaveLeftOut(r *records.Record, m *target) bool {
	if !m.wasPushedBefore(r) {
		return r.Skipped && !m.isStored()
	}
	return r.Sent != m.id && (r.After == records.AfterNothing || !f.wasStoredAt(m, r.Began))
}

// mayFollowGap reports whether the node may have started the subscription r after the message
// because messages were gone. For a Centrifuge client, r.After is then the end of the gap instead
// of an ID that the client has sent. The end of a gap is never a message that is still stored.
func (f *Facts) mayFollowGap(r *records.Record, m *target) bool {
	isCovered := r.After > m.id || r.After == m.id && m.isStored()
	return r.Protocol == "centrifuge" && isCovered && !f.isStored(r.After) && !f.wasStoredAt(m, r.Began)
}

// connectionsOf returns the connections of c that may belong to the holder of p, oldest first.
func (c *client) connectionsOf(p *Position) []*records.Record {
	if p.IsReadMarker() {
		return c.connections
	}

	isNamed := p.Device != message.DefaultDevice &&
		slices.ContainsFunc(c.connections, func(r *records.Record) bool { return r.Device == p.Device })
	var own []*records.Record
	for _, r := range c.connections {
		if r.Device == p.Device || r.Device == "" && (!isNamed || cannotNameDevice(r)) {
			own = append(own, r)
		}
	}
	return own
}

// cannotNameDevice reports whether r uses the subscriber protocol, which names the device only in
// receipts.
func cannotNameDevice(r *records.Record) bool {
	return r.Protocol == "tcp" || r.Protocol == "websocket"
}

// isUsedBy reports whether the connection r of c certainly belongs to the device of p.
func (c *client) isUsedBy(r *records.Record, p *Position) bool {
	isOtherDevice := func(other *Position) bool { return other != p && !other.IsReadMarker() }
	return r.Device == p.Device || cannotNameDevice(r) && !slices.ContainsFunc(c.positions, isOtherDevice)
}

// hasPassedUnproven reports whether a device to which the message may have been sent has moved its
// position past the message, in a way that does not prove that it has handled the message.
func (d *delivery) hasPassedUnproven(m *target) bool {
	if d.proof != nil || d.sent == nil {
		return false
	}
	return slices.ContainsFunc(d.client.positions, func(p *Position) bool {
		return p.ID >= m.id && !p.wasEnrolledAfter(m) && slices.Contains(d.client.whole().connectionsOf(p), d.sent)
	})
}
