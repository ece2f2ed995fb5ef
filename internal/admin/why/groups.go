package why

import (
	"fmt"
	"slices"

	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// Group is a consumer group of the key: readers that share its messages, as Redis clients do with
// XREADGROUP. They do not subscribe, so the connection records do not show what they have read.
type Group struct {
	Name string
	// Holder has the user and the device whose position an XACK of the group moves. The user has the
	// form of records.UserOf, and is empty for a shared group.
	Holder  message.Holder
	Last    int64 // ID of the last message read, or the group's start position
	HasRead bool  // the group has read at least one message
	Pending []message.Pending
}

// isBlockingRead reports whether r is an open connection that only waits for messages, with XREAD
// or XREADGROUP. Unlike a subscription, it has no stored record and no position.
func isBlockingRead(r *records.Record) bool {
	return r.Protocol == "redis" && r.Open && r.After == records.AfterUnknown && r.Sent == 0
}

// findPending returns the pending entry of the message with the given ID if a consumer of g has
// read that message without acknowledging it. Otherwise it returns nil.
func (g *Group) findPending(id int64) *message.Pending {
	at := slices.IndexFunc(g.Pending, func(p message.Pending) bool { return p.ID == id })
	if at < 0 {
		return nil
	}
	return &g.Pending[at]
}

// groupOf returns the consumer group that may have moved the position p, or an empty group.
func (f *Facts) groupOf(p *Position, m *target) Group {
	if m.groups == nil {
		m.groups = make(map[message.Holder]Group, len(f.Groups))
		for _, g := range f.Groups {
			m.groups[g.Holder] = g
		}
	}
	if p.IsReadMarker() {
		return Group{}
	}
	return m.groups[message.Holder{User: p.User, Device: p.Device}]
}

// hasLeftPending reports whether an XACK has moved p past the message, which the consumer group has
// read but not acknowledged. Unlike other receipts, an XACK does not cover earlier messages.
func (f *Facts) hasLeftPending(p *Position, m *target) bool {
	g := f.groupOf(p, m)
	return p.ID > m.id && g.findPending(m.id) != nil
}

// groupStates classifies the key's consumer groups by what they have done with one message:
// acknowledged it (done), read it without acknowledging it (pending), or not read it yet (unread).
// A group whose position is past the message counts as done, although the group may have been
// created after the push and never have seen the message.
type groupStates struct{ done, pending, unread []string }

func (f *Facts) traceGroups(m *target) (found groupStates) {
	for i := range f.Groups {
		g := &f.Groups[i]
		switch p := g.findPending(m.id); {
		case p != nil:
			found.pending = append(found.pending, fmt.Sprintf("%q (consumer %q)", g.Name, p.Consumer))
		case m.id > g.Last:
			found.unread = append(found.unread, fmt.Sprintf("%q", g.Name))
		case g.HasRead:
			found.done = append(found.done, fmt.Sprintf("%q", g.Name))
		}
	}
	return found
}

// describe returns the message's outcome for the consumer groups, and a text with one sentence for
// each non-empty list in g. The text is empty if all lists are empty.
func (g *groupStates) describe(m *target) (outcome Outcome, text string) {
	if len(g.done) > 0 {
		outcome, text = Unknown, " Acknowledged by consumer group "+joinFew(g.done)+", unless the group was created after the push."
	}
	if len(g.pending) > 0 {
		outcome, text = Unconfirmed, text+" Read, and not acknowledged with XACK, by consumer group "+joinFew(g.pending)+"."
	}
	switch {
	case len(g.unread) == 0:
	case m.stored == nil && m.mayBeLost:
		outcome, text = Gone, text+" The message was removed, or lost by the store, before it was read by consumer group "+joinFew(g.unread)+"."
	case m.stored == nil:
		outcome, text = Gone, text+" The message was removed before it was read by consumer group "+joinFew(g.unread)+"."
	default:
		outcome, text = Waiting, text+" Not read yet by consumer group "+joinFew(g.unread)+"."
	}
	return outcome, text
}

// joinFew joins up to maxNamedClients texts into a list. It replaces any further texts with their
// number, as in "a, b, c and 2 more".
func joinFew(texts []string) string {
	if more := len(texts) - maxNamedClients; more > 0 {
		texts = append(slices.Clone(texts[:maxNamedClients]), formatNumber(more)+" more")
	}
	return joinWithAnd(texts)
}

// addGroupResults adds the results for consumer groups to an answer that so far covers only
// subscribers.
func (f *Facts) addGroupResults(m *target, found *deliveries, a Answer) Answer {
	if !m.isStored() {
		return a
	}
	groups := f.traceGroups(m)
	outcome, text := groups.describe(m)
	switch hasClients := len(found.all) > 0 || len(found.refused) > 0 || found.possible != nil; {
	case text == "":
	case !hasClients:
		a.Outcome, a.Text, a.Advice = outcome, text[1:], ""
		if outcome == Waiting {
			a.Text += " " + f.describeRetention(m)
		}
	default:
		a.Text += text
		if outcome != Unknown && slices.Index(outcomeOrder, outcome) > slices.Index(outcomeOrder, a.Outcome) {
			a.Outcome = outcome
		}
	}
	return a
}
