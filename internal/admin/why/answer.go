package why

import (
	"fmt"
	"slices"
	"time"

	"gopush/internal/records"
)

// rank orders the outcomes from best to worst. The outcome of a message is the worst outcome among
// its clients.
var rank = []Outcome{Delivered, Late, Unconfirmed, Waiting, Gone, NotStored, Unknown}

func (t *fate) isWorse(than *fate) bool {
	return slices.Index(rank, t.outcome) > slices.Index(rank, than.outcome)
}

// hasArrived reports whether the client has the message.
func (t *fate) hasArrived() bool { return t.received != nil }

// sumUp combines the results of all clients into one answer, without events.
func (f *Facts) sumUp(m *subject, found *fates) (a Answer) {
	if len(found.all) == 0 {
		return f.doubt(m, f.withGroups(m, found, f.explainNobody(m, found)))
	}
	worst, arrived := &found.all[0], 0
	for i := range found.all {
		t := &found.all[i]
		if t.isWorse(worst) || t.outcome == Late && worst.outcome == Late && t.at.After(worst.at) {
			worst = t
		}
		if t.hasArrived() {
			arrived++
		}
	}
	a.Outcome = worst.outcome
	if len(found.all) == 1 {
		a.Text, a.Do = f.tell(m, found, worst)
	} else {
		a.Text, a.Do = f.tellAll(m, found, worst, arrived)
	}
	if found.left > 0 {
		a.Text += fmt.Sprintf(" Not counted: %s that had left before the push.", clientsOf(found.left))
	}
	if found.perhaps != nil {
		a.Text += fmt.Sprintf(" The result for %s is not known, because that client subscribes to patterns or to very many keys.", address(found.perhaps))
	}
	return f.doubt(m, f.withGroups(m, found, a))
}

// doubt qualifies the answer a if nodes did not respond, or if the records do not reach back to the
// push. It may change the outcome to Unknown.
func (f *Facts) doubt(m *subject, a Answer) Answer {
	silent := listing(f.Missing)
	switch hasArrived := a.Outcome == Delivered || a.Outcome == Late; {
	case hasArrived && silent != "":
		a.Text += " " + silent + " did not answer: other clients may have been connected there."
	case hasArrived:
	case silent != "":
		a.Outcome, a.Do = Unknown, "Ask again when "+silent+" answers."
		a.Text = "Not known, because " + silent + " did not answer. As far as the other nodes know: " + a.Text
	case a.Outcome != Unconfirmed && m.pushed.Before(f.Since.Add(-writingTime)):
		a.Outcome = Unknown
		a.Text = fmt.Sprintf("Not known: the message was pushed %s before the oldest connection record. According to the later records: %s", lasting(f.Since.Sub(m.pushed)), a.Text)
	}
	return a
}

// writingTime is the maximum delay between a connection and the creation of the record file that
// contains it.
const writingTime = 5 * time.Second

// explainNobody returns the answer for a message whose key has no recorded subscribers.
func (f *Facts) explainNobody(m *subject, found *fates) Answer {
	a := f.explainAlone(m, found)
	if r := found.perhaps; r != nil {
		a.Outcome = Unknown
		a.Text = fmt.Sprintf("Not known: %s subscribes to patterns or to very many keys, and only a few of them are recorded. Apart from that client: %s", address(r), a.Text)
	}
	return a
}

func (f *Facts) explainAlone(m *subject, found *fates) (a Answer) {
	a.Outcome, a.Text = Waiting, "No client has subscribed to this key."
	if n := attempts(found.refused); n > 0 {
		last := causeOf(found.refused[len(found.refused)-1])
		a.Text = fmt.Sprintf("No client could subscribe to this key: %s refused, the last one because %s.", plural(n, "attempt was", "attempts were"), last.sentence)
		a.Do = last.do
	} else if n := attempts(found.unnamed); n > 0 {
		last := found.unnamed[len(found.unnamed)-1]
		why := causeOf(last)
		a.Text += fmt.Sprintf(" A possible cause: %s refused before it named its keys, the last one at %s, because %s.", plural(n, "client was", "times a client was"), address(last), why.sentence)
		a.Do = why.do
	}
	if m.kept == nil {
		a.Outcome = Gone
		why, do := f.whyGone(m)
		a.Text, a.Do = a.Text+" "+why, do
		return a
	}
	a.Text += " " + f.keptUntil(m)
	return a
}

// tell explains the outcome for a single client.
func (f *Facts) tell(m *subject, found *fates, t *fate) (text, do string) {
	switch t.outcome {
	case Delivered:
		text = "Delivered. The client was connected, and its machine has acknowledged the message."
		if t.received.Proxied && t.received.Confirmed < m.id {
			text = "Delivered, as far as the node can tell. The proxy in front of the client acknowledged the message, and the connection stayed open."
		}
		return text, ""
	case Unknown:
		if t.perhapsHas(m) {
			return fmt.Sprintf("Not known: the client's first recorded connection began %s after the push, with the ID of this message. The client either has the message or started its subscription after it.",
				lasting(t.refrained.Began.Sub(m.pushed))), ""
		}
		return "Not known: the client was connected, but perhaps had not subscribed yet.", ""
	case Late:
		why, do := f.whyNotAtOnce(m, found, t)
		return fmt.Sprintf("Delivered %s late. %s", lasting(t.at.Sub(m.pushed)), why), do
	case Unconfirmed:
		return f.whyUnconfirmed(m, found, t)
	case NotStored:
		if t.skipped != nil {
			return "Possibly not received. The message was not stored, and the node dropped some unstored messages because the client did not read fast enough.", doReadFaster
		}
		return "Not received. The message was pushed without being stored, and the client was not connected.", doStore
	case Gone:
		why, do := f.whyGone(m)
		if t.returned != nil {
			why += fmt.Sprintf(" The client returned %s after the push, and received the messages that were still stored at that time.", lasting(t.returned.Began.Sub(m.pushed)))
		}
		return "Not received. " + why, do
	}
	return f.whyWaiting(m, found, t)
}

const doStore = "To store a message for clients that are offline, push it with expire above 0."

// whyNotAtOnce explains what kept the client from receiving the message when it was pushed.
func (f *Facts) whyNotAtOnce(m *subject, found *fates, t *fate) (text, do string) {
	switch {
	case t.sent != nil && t.sent != t.received:
		why := causeOf(t.sent)
		text, do = "It was sent at once, but "+why.sentence+".", why.do
	case t.behind != nil:
		why := causeOf(t.behind)
		text, do = "The client was connected, but "+why.sentence+".", why.do
	case t.hadUnsubscribed():
		text = "The client had unsubscribed."
	default:
		text = "The client was offline."
	}
	if t.isGuess() {
		text += " The client was recognized only by its IP address, so it may be a different client."
	}
	if refused, why, advice := found.refusals(m, t); refused != "" {
		text += " When it returned, " + refused + ": " + why + "."
		do = advice
	}
	return text, do
}

func (f *Facts) whyUnconfirmed(m *subject, found *fates, t *fate) (text, do string) {
	switch {
	case wasKilled(t.sent):
		text = "The client was connected to " + t.sent.Node + ", which was killed, so it is not known whether the message arrived."
	case t.sent.Open:
		text = "Sent, but the client has not acknowledged it yet."
		if t.sent.Unacknowledged < 0 {
			text = "Sent. The node's operating system does not report whether the client has received the message."
		}
		if t.sent.Proxied {
			text = "Sent. The proxy in front of the client has the message. Ask again in 2 minutes to learn whether the client has received it."
		}
	case t.sent.Proxied && t.sent.Unacknowledged == 0:
		text = "Sent to the proxy in front of the client. The connection ended soon after that, so it is not known whether the client has received the message."
	case hasStopped(t.sent):
		text = "Sent, and acknowledged by the client's machine. The client program stopped before or soon after that, so it is not known whether the program has read the message."
	default:
		why := causeOf(t.sent)
		text, do = "Sent, but never acknowledged: "+why.sentence+".", why.do
	}
	if t.refrained != nil {
		refrained, advice := whyRefrained(m, t)
		return text + " " + refrained, advice
	}
	if refused, why, advice := found.refusals(m, t); refused != "" {
		return text + " When the client returned, " + refused + ": " + why + ".", advice
	}
	if m.kept != nil {
		text += " It is sent again when the client returns and sends the ID of its last message."
	}
	return text, do
}

// whyWaiting explains why the client has not received a message that is still stored.
func (f *Facts) whyWaiting(m *subject, found *fates, t *fate) (text, do string) {
	last := t.client.last()
	refused, why, advice := found.refusals(m, t)
	switch {
	case t.refrained != nil:
		return whyRefrained(m, t)
	case last.Open:
		return "The client is connected, but has not yet read the earlier messages.", doReadFaster
	case refused != "":
		text, do = fmt.Sprintf("The client has been offline for %s: %s, because %s.", lasting(f.Now.Sub(last.Ended)), refused, why), advice
	case last.Ended.IsZero():
		text = "The client has not returned since " + last.Node + " was killed."
	default:
		why := causeOf(last)
		text, do = fmt.Sprintf("No client is subscribed. The last subscription ended %s ago: %s.", lasting(f.Now.Sub(last.Ended)), why.step), why.do
	}
	return text + " " + f.keptUntil(m), do
}

// whyRefrained explains why the client did not ask for the message when it returned.
func whyRefrained(m *subject, t *fate) (text, do string) {
	after := lasting(t.refrained.Began.Sub(m.pushed))
	if t.refrained.After >= m.id {
		return fmt.Sprintf("The client connected %s after the push, and sent the ID of a later message, so it did not ask for this message.", after), ""
	}
	if t.client.connections[0] == t.refrained {
		return fmt.Sprintf("The client connected for the first time %s after the push, and did not ask for older messages.", after), doAskForAll
	}
	return fmt.Sprintf("The client connected %s after the push without the ID of its last message, so it did not ask for older messages.", after), doSendID
}

// hadUnsubscribed reports whether the client had unsubscribed from the key before it received the
// message.
func (t *fate) hadUnsubscribed() bool {
	at := slices.Index(t.client.connections, t.received)
	return at > 0 && t.client.connections[at-1].Reason == records.Unsubscribed
}

// keptUntil returns a sentence that says how much longer the message is stored.
func (f *Facts) keptUntil(m *subject) string {
	if left := m.kept.Expires.Sub(f.Now); left < forever {
		return "The message is kept for " + lasting(left.Round(time.Minute)) + " more."
	}
	return "The message is kept."
}

// whyGone explains why a message is no longer stored.
func (f *Facts) whyGone(m *subject) (text, do string) {
	switch d := f.deletionOf(m.id); {
	case d != nil:
		return fmt.Sprintf("It was deleted by %q %s after the push.", d.By, lasting(d.Time.Sub(m.pushed))), ""
	case f.Full:
		return "The message was removed to make room for newer messages, because the key has reached max_stored_per_key.", "Raise max_stored_per_key."
	}
	return "It has expired.", "To keep messages longer, push them with a higher expire, or raise default_expire."
}

// tellAll explains the outcome for several clients. It names a few of the clients that did not
// receive the message.
func (f *Facts) tellAll(m *subject, found *fates, worst *fate, arrived int) (text, do string) {
	if arrived == len(found.all) {
		text = fmt.Sprintf("Delivered to all %s.", clientsOf(arrived))
		if arrived == 2 {
			text = "Delivered to both clients."
		}
		if worst.outcome == Late {
			why, do := f.whyNotAtOnce(m, found, worst)
			return fmt.Sprintf("%s The last one, %s, received it %s late. %s", text, address(worst.received), lasting(worst.at.Sub(m.pushed)), why), do
		}
		return text, ""
	}
	var named []string
	for i := range found.all {
		if t := &found.all[i]; !t.hasArrived() && len(named) < mostNamed {
			named = append(named, address(t.client.last())+" ("+t.brief()+")")
		}
	}
	if more := len(found.all) - arrived - len(named); more > 0 {
		named = append(named, number(more)+" more")
	}
	_, do = f.tell(m, found, worst)
	return fmt.Sprintf("Received by %s of %s. Not received by %s.", number(arrived), clientsOf(len(found.all)), listing(named)), do
}

// isGuess reports whether the receiving connection may belong to a different client than the first
// connection, because it neither resumed from an ID nor sent the same token.
func (t *fate) isGuess() bool {
	first := t.client.connections[0]
	return t.received != first && t.received.After <= 0 && !hasSameToken(first, t.received)
}

// mostNamed is how many clients a sentence names.
const mostNamed = 3

// brief says in few words why the client does not have the message.
func (t *fate) brief() string {
	switch {
	case t.refrained != nil:
		return "returned without asking for it"
	case t.outcome == Unconfirmed:
		return "sent, never acknowledged"
	case t.outcome == Gone:
		return "no longer stored when the client returned"
	case t.client.last().Open:
		return "connected, but does not read"
	}
	return "offline"
}

func clientsOf(n int) string { return plural(n, "client", "clients") }

func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return number(n) + " " + many
}

// explainUnseen returns the answer if there is no evidence that the message was pushed to the key.
func (f *Facts) explainUnseen(m *subject, found *fates) (a Answer) {
	a.Events = f.around(m)
	var connected []string // addresses of the clients that would have been sent the message
	for i := range found.all {
		if t := &found.all[i]; t.sent != nil {
			connected = append(connected, address(t.sent))
		}
	}
	arrived := len(connected) > 0
	switch {
	case m.pushed.After(f.Now.Add(tolerance)):
		a.Outcome, a.Text = NeverPushed, "There is no such message: the time in its ID is in the future."
	case f.Elsewhere:
		a.Outcome, a.Text = NeverPushed, fmt.Sprintf("There is no such message for this key. It was pushed to %q.", f.Others[0])
	case m.trace == noTrace:
		a.Outcome, a.Text = Gone, "If the message was pushed to this key, it is no longer stored: messages from that time have expired or were removed."
		if arrived {
			a.Outcome = Unknown
			a.Text += " In that case, it was sent to " + few(connected) + "."
		}
	case f.Last == 0 && len(found.all) == 0 && len(f.Records) == 0:
		a.Outcome, a.Text = NeverPushed, "Nothing is known about this key: no message was stored, and no client has subscribed."
	case arrived:
		a.Outcome = Unknown
		a.Text = "No such message was stored for this key. If it was pushed without storing (expire=0), it was sent to " + few(connected) + ". Otherwise it was pushed to another key."
	default:
		a.Outcome, a.Do = NotStored, "Check the key and the ID. "+doStore
		a.Text = "Not received. No such message was stored for this key: it was pushed without storing (expire=0) while no client was connected, or to another key."
	}
	if a.Outcome == NeverPushed {
		a.Do = "Check the key and the ID."
		return a
	}
	return f.doubt(m, a)
}
