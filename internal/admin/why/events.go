package why

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// maxClientsInEvents is the maximum number of clients whose events an answer lists.
const maxClientsInEvents = 8

// maxRefusalEvents is the maximum number of refusals that an answer lists.
const maxRefusalEvents = 20

// A message that is kept for longer than noExpiryThreshold counts as having no expiry.
const noExpiryThreshold = 100 * 365 * 24 * time.Hour

// Refusals returns events for the newest refused attempts to subscribe to the key. It includes
// attempts that were refused before the client had named its keys, because they may concern this
// key.
func (f *Facts) Refusals() []Event {
	known := f.groupByClient()
	all := refusalEvents(slices.Concat(known.refusedWithoutKey, known.refused))
	slices.SortStableFunc(all, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return all
}

// refusalEvents returns an event for each of the newest refused attempts, at most maxRefusalEvents.
func refusalEvents(refused []*records.Record) (all []Event) {
	// the records are sorted oldest first
	for _, r := range refused[max(0, len(refused)-maxRefusalEvents):] {
		reason := findCause(r).event
		if r.IsKeyUncertain {
			reason += ", before it named its keys"
		}
		if r.Refused > 1 {
			reason += fmt.Sprintf(", %d times", r.Refused)
		}
		all = append(all, Event{r.Began, r.Node, fmt.Sprintf("%s refused (%s): %s", formatAddress(r), r.Node, reason)})
	}
	return all
}

// timeline returns the timeline of the message, oldest event first.
func (f *Facts) timeline(m *target, found *deliveries) (all []Event) {
	all = append(all, Event{m.pushed, "", f.describePush(m)})
	if m.earliest.Before(m.pushed) {
		all[0].Text += ", perhaps up to " + formatDuration(m.pushed.Sub(m.earliest)) + " earlier"
	}
	if sender := m.sender(); sender != "" {
		all[0].Text += fmt.Sprintf("; the sender is user %q", sender)
	}
	listed := 0
	for _, hasArrived := range []bool{false, true} { // list the clients that lack the message first
		for i := range found.all {
			if d := &found.all[i]; listed < maxClientsInEvents && d.hasArrived() == hasArrived {
				all = f.appendReceiptEvents(f.appendClientEvents(all, m, d), m, d)
				listed++
			}
		}
	}
	all = append(all, refusalEvents(slices.Concat(found.possibleRefusals, found.refusedWithoutKey, found.refused))...)
	if d := f.findDeletion(m.id); m.stored == nil && d != nil {
		all = append(all, Event{d.Time, "", fmt.Sprintf("deleted by %q", d.By)})
	}
	slices.SortStableFunc(all, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return all
}

func (f *Facts) describePush(m *target) string {
	switch {
	case !m.isStored():
		return "pushed without storing"
	case m.mayBeLost:
		return "pushed"
	case m.stored == nil:
		return "pushed and stored"
	case m.stored.Expires.Sub(f.Now) > noExpiryThreshold:
		return "pushed and stored until it is trimmed"
	}
	// The time in an ID can be a little ahead of the clock, which must not turn 7 days into 6.
	lifetime := m.stored.Expires.Sub(m.pushed).Round(time.Second)
	if lifetime >= 10*time.Minute {
		lifetime = lifetime.Round(time.Minute)
	}
	return "pushed and stored for " + formatDuration(lifetime)
}

// appendClientEvents appends the events of a client, starting with its last connection before the
// push.
func (f *Facts) appendClientEvents(all []Event, m *target, d *delivery) []Event {
	if d.wasRead {
		r := d.received
		all = append(all, Event{r.Began, r.Node, fmt.Sprintf("%s read it from the history (%s, %s)", formatAddress(r), protocolName(r.Protocol), r.Node)})
	}
	for i, r := range d.client.connections {
		if d.client.onlyReads || d.wasRead && r.Began.After(d.receivedAt) {
			break
		}
		isOld := endedBefore(r, m.pushed) && r.Sent < m.id
		if isOld && i+1 < len(d.client.connections) && !d.client.connections[i+1].Began.After(m.pushed) {
			continue // the client had reconnected before the push
		}
		if !isOld {
			all = append(all, f.connectionRole(m, d, r))
		}
		if r == d.received && (d.received == d.sent || d.isReplaced) {
			return f.appendDeviceEvents(all, m, d.client, d.client.connections[i+1:])
		}
		if !r.Open && !r.Ended.IsZero() && r != d.received {
			all = append(all, Event{r.Ended, r.Node, fmt.Sprintf("%s closed: %s", formatAddress(r), findCause(r).event)})
		}
	}
	return all
}

// appendDeviceEvents appends an event for each device of the client to which the message was sent
// on one of the given connections.
func (f *Facts) appendDeviceEvents(all []Event, m *target, c *client, connections []*records.Record) []Event {
	for _, p := range c.positions {
		if p.IsReadMarker() {
			continue
		}
		d := f.traceDevice(c, p, m)
		if r := cmp.Or(d.received, d.sent); slices.Contains(connections, r) {
			all = append(all, f.connectionRole(m, &d, r))
		}
	}
	return all
}

// connectionRole returns an event that says whether the message was sent on the connection r, and
// how far it got.
func (f *Facts) connectionRole(m *target, d *delivery, r *records.Record) Event {
	name, how := formatAddress(r), fmt.Sprintf("(%s, %s)", protocolName(r.Protocol), r.Node)
	if r.Device != "" {
		how = fmt.Sprintf("(%s, %s, device %q)", protocolName(r.Protocol), r.Node, r.Device)
	}
	if m.wasPushedBefore(r) {
		return Event{r.Began, r.Node, name + " connected " + how + f.describeProgress(m, d, r)}
	}

	// The event has the time of the push. A record does not say when each message was sent.
	text := name + " was connected " + how
	if r.Sent >= m.id {
		text += "; sent at an unrecorded time"
	}
	return Event{m.pushed, r.Node, text + f.describeProgress(m, d, r)}
}

// describeProgress returns a phrase that says how far the message got on the connection r.
func (f *Facts) describeProgress(m *target, d *delivery, r *records.Record) string {
	isLater := m.wasPushedBefore(r)
	switch {
	case d.isReplaced && r == d.received:
		return ", and received a newer message"
	case r.After >= m.id && d.received != nil && !d.wasRead && !d.isReplaced:
		return ", and already had the message"
	case f.mayFollowGap(r, m):
		return ", and started after this message"
	case r.After == m.id:
		return " with the ID of this message"
	case r.After >= m.id:
		return " with the ID of a later message"
	case isLater && r.After == records.AfterNothing:
		return " without the ID of its last message"
	case r == d.received && r.Confirmed >= m.id:
		return ", confirmed by the app"
	case isLater && r != d.received && r.Sent > m.id && f.mayHaveLeftOut(r, m):
		if f.mayHaveCarried(r, m) {
			return ", and got the messages that were still stored"
		}
		return ", and got only later messages"
	case r.Proxied && r.Unacknowledged == 0 && r.Sent >= m.id:
		return ", acknowledged by the proxy in front of it"
	// The word "acknowledged" alone would suggest that the application has handled the message.
	case len(d.client.positions) > 0 && r.Sent >= m.id && (r == d.received || r.Unacknowledged == 0):
		return ", reached the client's machine"
	case r == d.received && isLater:
		return ", received it, acknowledged by the client's machine"
	case r == d.received && r.Unacknowledged == 0:
		return ", acknowledged by the client's machine"
	case wasKilled(r):
		return ", result unknown: the node was killed"
	case isBlockingRead(r):
		return ", and the replies to its reads are not recorded"
	case r.Sent < m.id && r.Open:
		return ", but has not been sent the message"
	case r.Sent < m.id:
		return ", but was not sent the message before the connection ended"
	case r.Unacknowledged < 0:
		return ""
	case r.Unacknowledged == 0:
		return ", acknowledged by the client's machine"
	}
	return fmt.Sprintf(", not acknowledged: the last %s B", formatNumber(r.Unacknowledged))
}

// neighborEvents returns events for up to three stored messages on each side of m.
func (f *Facts) neighborEvents(m *target) (all []Event) {
	at := f.searchStored(m.id)
	for _, other := range f.Stored[max(0, at-3):min(len(f.Stored), at+3)] {
		all = append(all, Event{message.IDTime(other.ID), "", "another message was pushed: " + message.FormatID(other.ID)})
	}
	return all
}
