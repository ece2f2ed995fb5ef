package why

import (
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/records"
)

// mostTold is the maximum number of clients whose events an answer lists.
const mostTold = 8

// mostRefused is the maximum number of refusals that an answer lists.
const mostRefused = 20

// A message that is kept for longer than forever counts as having no expiry.
const forever = 100 * 365 * 24 * time.Hour

// Refusals returns the newest attempts to subscribe to the key that were refused, and those of
// clients that were refused before they named their keys.
func (f *Facts) Refusals() []Event {
	known := f.clients()
	all := refusalEvents(slices.Concat(known.unnamed, known.refused))
	slices.SortStableFunc(all, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return all
}

// refusalEvents describes the last records of refused.
func refusalEvents(refused []*records.Record) (all []Event) {
	for _, r := range refused[max(0, len(refused)-mostRefused):] { // the newest
		why := causeOf(r).step
		if r.Perhaps {
			why += ", before it named its keys"
		}
		if r.Refused > 1 {
			why += fmt.Sprintf(", %d times", r.Refused)
		}
		all = append(all, Event{r.Began, r.Node, fmt.Sprintf("%s refused (%s): %s", address(r), r.Node, why)})
	}
	return all
}

// events returns the timeline of the message, oldest event first.
func (f *Facts) events(m *subject, found *fates) (all []Event) {
	all = append(all, Event{m.pushed, "", f.pushedText(m)})
	told := 0
	for _, hasArrived := range []bool{false, true} { // first the clients that lack the message
		for i := range found.all {
			if t := &found.all[i]; told < mostTold && t.hasArrived() == hasArrived {
				all = f.appendClient(all, m, t)
				told++
			}
		}
	}
	all = append(all, refusalEvents(slices.Concat(found.unnamed, found.refused))...)
	if d := f.deletionOf(m.id); m.kept == nil && d != nil {
		all = append(all, Event{d.Time, "", fmt.Sprintf("deleted by %q", d.By)})
	}
	slices.SortStableFunc(all, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return all
}

func (f *Facts) pushedText(m *subject) string {
	switch {
	case m.trace == wasSent:
		return "pushed without storing"
	case m.kept == nil:
		return "pushed and stored"
	case m.kept.Expires.Sub(f.Now) > forever:
		return "pushed and stored until it is trimmed"
	}
	return "pushed and stored for " + lasting(m.kept.Expires.Sub(m.pushed).Round(time.Second))
}

// appendClient appends the events of a client, starting with its last connection before the push.
func (f *Facts) appendClient(all []Event, m *subject, t *fate) []Event {
	for i, r := range t.client.connections {
		isOld := endedBefore(r, m.pushed) && r.Sent < m.id
		if isOld && i+1 < len(t.client.connections) && !t.client.connections[i+1].Began.After(m.pushed) {
			continue // the client had reconnected before the push
		}
		if !isOld {
			all = append(all, f.connected(m, t, r))
		}
		if r == t.received && t.received == t.sent {
			return all
		}
		if !r.Open && !r.Ended.IsZero() && r != t.received {
			all = append(all, Event{r.Ended, r.Node, fmt.Sprintf("%s closed: %s", address(r), causeOf(r).step)})
		}
	}
	return all
}

// connected returns the event that describes the role of the connection r for the message.
func (f *Facts) connected(m *subject, t *fate, r *records.Record) Event {
	name, how := address(r), fmt.Sprintf("(%s, %s)", speech(r.Speaks), r.Node)
	at, is := m.pushed, "sent to "+name+" "+how
	if m.isBefore(r) {
		at, is = r.Began, name+" connected "+how
	}
	return Event{at, r.Node, is + f.reached(m, t, r)}
}

// reached returns a phrase that says how far the message got on the connection r.
func (f *Facts) reached(m *subject, t *fate, r *records.Record) string {
	isLater := m.isBefore(r)
	switch {
	case r.After >= m.id && t.received != nil:
		return ", and already had the message"
	case r.After == m.id:
		return " with the ID of this message"
	case r.After >= m.id:
		return " with the ID of a later message"
	case isLater && r.After == records.AfterNothing:
		return " without the ID of its last message"
	case r == t.received && r.Confirmed >= m.id:
		return ", confirmed by the app"
	case r.Proxied && r.Unacknowledged == 0 && r.Sent >= m.id:
		return ", acknowledged by the proxy in front of it"
	case r == t.received && isLater:
		return ", received it, acknowledged"
	case r == t.received && r.Unacknowledged == 0:
		return ", acknowledged"
	case wasKilled(r):
		return ", result unknown: the node was killed"
	case r.Sent < m.id:
		return ", but not sent before the connection ended"
	case r.Unacknowledged < 0:
		return ""
	case r.Unacknowledged == 0:
		return ", acknowledged by the client's machine"
	}
	return fmt.Sprintf(", not acknowledged: the last %s B", number(r.Unacknowledged))
}

// around returns events for up to three stored messages on each side of m.
func (f *Facts) around(m *subject) (all []Event) {
	at := f.from(m.id)
	for _, other := range f.Kept[max(0, at-3):min(len(f.Kept), at+3)] {
		all = append(all, Event{message.MidTime(other.ID), "", "another message was pushed: " + message.FormatID(other.ID)})
	}
	return all
}
