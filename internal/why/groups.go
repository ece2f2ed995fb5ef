package why

import (
	"fmt"
	"slices"

	"gopush/internal/message"
)

// Group is a consumer group of the key: readers that share its messages, as Redis clients do with XREADGROUP. They do not subscribe, so no connection tells of them.
type Group struct {
	Name    string
	Last    int64 // last message that it has read, or after which it began
	HasRead bool  // it has read something
	Pending []message.Pending
}

// pendingOf returns which consumer of g has the message, and has not acknowledged it; nil: none.
func (g *Group) pendingOf(id int64) *message.Pending {
	at := slices.IndexFunc(g.Pending, func(p message.Pending) bool { return p.Mid == id })
	if at < 0 {
		return nil
	}
	return &g.Pending[at]
}

// groupFates is what became of the message for consumer groups. Of one that has read further, nobody knows whether it began after the push.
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

// tell returns the outcome for the groups, and a sentence for each thing that became of the message; "": there is nothing to say.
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

// few joins texts, and leaves out what is too much for a sentence.
func few(texts []string) string {
	if more := len(texts) - mostNamed; more > 0 {
		texts = append(slices.Clone(texts[:mostNamed]), number(more)+" more")
	}
	return listing(texts)
}

// withGroups adds to a, which is about clients that subscribe, what became of the message for consumer groups.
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
