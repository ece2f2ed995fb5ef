package why

import (
	"fmt"
	"slices"

	"gopush/internal/message"
)

// Group is a consumer group of the key: readers that share its messages, as Redis clients do with
// XREADGROUP. They do not subscribe, so they do not appear in the connection records.
type Group struct {
	Name    string
	Last    int64 // ID of the last message read, or the group's start position
	HasRead bool  // the group has read at least one message
	Pending []message.Pending
}

// pendingOf returns the entry for the message id if a consumer of g has read it without
// acknowledging it, and otherwise nil.
func (g *Group) pendingOf(id int64) *message.Pending {
	at := slices.IndexFunc(g.Pending, func(p message.Pending) bool { return p.Mid == id })
	if at < 0 {
		return nil
	}
	return &g.Pending[at]
}

// groupFates lists the consumer groups by the state of the message. A group that has read past the
// message counts as done, although it may have been created after the push.
type groupFates struct{ done, pending, unread []string }

func (f *Facts) followGroups(m *subject) (found groupFates) {
	for i := range f.Groups {
		g := &f.Groups[i]
		switch p := g.pendingOf(m.id); {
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

// tell returns the outcome for the groups, and one sentence for each state that occurs. The text is
// empty if there are no groups to report.
func (g *groupFates) tell(m *subject) (is Outcome, text string) {
	if len(g.done) > 0 {
		is, text = Unknown, " Acknowledged by consumer group "+few(g.done)+", unless the group was created after the push."
	}
	if len(g.pending) > 0 {
		is, text = Unconfirmed, text+" Read, and not acknowledged with XACK, by consumer group "+few(g.pending)+"."
	}
	switch {
	case len(g.unread) == 0:
	case m.kept == nil:
		is, text = Gone, text+" The message was removed before it was read by consumer group "+few(g.unread)+"."
	default:
		is, text = Waiting, text+" Not read yet by consumer group "+few(g.unread)+"."
	}
	return is, text
}

// few joins up to mostNamed texts into a list, and gives the number of the remaining ones.
func few(texts []string) string {
	if more := len(texts) - mostNamed; more > 0 {
		texts = append(slices.Clone(texts[:mostNamed]), number(more)+" more")
	}
	return listing(texts)
}

// withGroups extends a, the answer about subscribers, with the results for consumer groups.
func (f *Facts) withGroups(m *subject, found *fates, a Answer) Answer {
	if !m.isStored() {
		return a
	}
	groups := f.followGroups(m)
	is, text := groups.tell(m)
	switch hasClients := len(found.all) > 0 || len(found.refused) > 0 || found.perhaps != nil; {
	case text == "":
	case !hasClients:
		a.Outcome, a.Text, a.Do = is, text[1:], ""
		if is == Waiting {
			a.Text += " " + f.keptUntil(m)
		}
	default:
		a.Text += text
		if is != Unknown && slices.Index(rank, is) > slices.Index(rank, a.Outcome) {
			a.Outcome = is
		}
	}
	return a
}
