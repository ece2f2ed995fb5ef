package why

import (
	"fmt"
	"slices"
	"time"

	"gopush/internal/gateway/records"
)

// For a live page, a message is only a signal to fetch the page again. Such a page does not need
// every message: a newer one has the same effect, and so does loading the page or reconnecting.
// A page that is closed or hidden has therefore missed nothing, and the answer leaves it out.

// A Delay describes consecutive signals of a key after which its live pages had to take turns.
type Delay struct {
	First  int64         `json:"first"` // a message ID
	Last   int64         `json:"last"`
	Spread time.Duration `json:"spread"` // the longest time within which the pages were to refresh
}

// spreadOf returns the time within which pages were to refresh after m, or 0 if no delay is known.
func (f *Facts) spreadOf(m *target) (spread time.Duration) {
	for _, d := range f.Delays {
		if d.First <= m.id && m.id <= d.Last {
			spread = max(spread, d.Spread)
		}
	}
	return spread
}

func isPage(r *records.Record) bool { return r.Protocol == "live" }

// isSignal reports whether the key has had live pages, and no other client may need the message.
func (f *Facts) isSignal(m *target, known *clientSet) bool {
	if len(f.Positions) > 0 || len(f.Groups) > 0 || f.Policy.IsInbox {
		return false
	}

	hasPages := false
	for i := range known.all {
		for _, r := range known.all[i].connections {
			if isPage(r) {
				hasPages = true
			} else if !endedBefore(r, m.pushed.Add(-recentlyLeftWindow)) {
				return false
			}
		}
	}
	return hasPages
}

// explainSignal returns the answer for a message for which isSignal is true. It counts users,
// because one page can have many connections in a row.
func (f *Facts) explainSignal(m *target, found *deliveries) Answer {
	a := Answer{Outcome: Signal, Events: []Event{{m.pushed, "", f.describePush(m)}}}

	var sent, unconfirmed []*client
	for i := range found.known.all {
		c := &found.known.all[i]
		r, hasLeftNode := f.findSignalled(c, m)
		switch {
		case r == nil:
			continue
		case hasLeftNode:
			sent = append(sent, c)
		default:
			unconfirmed = append(unconfirmed, c)
		}
		if len(a.Events) <= maxClientsInEvents {
			a.Events = append(a.Events, f.connectionRole(m, &delivery{client: c, received: r}, r))
		}
	}

	switch {
	case len(sent) > 0:
		a.Text = "Sent to the live pages of " + nameOrCount(sent) + "."
		if len(unconfirmed) > 0 {
			a.Text += " " + verdictAbout(false, nameOrCount(unconfirmed))
		}
	case len(unconfirmed) > 0:
		a.Outcome, a.Text = Unconfirmed, "Not confirmed for the live pages of "+nameOrCount(unconfirmed)+"."
	case f.User != "":
		a.Text = fmt.Sprintf("No live page of user %q was connected.", f.User)
	default:
		a.Text = "No live page was connected."
	}
	if spread := f.spreadOf(m); spread > 0 {
		seconds := int((spread + time.Second - 1) / time.Second)
		a.Text += fmt.Sprintf(" So many pages had to refresh that they took turns, for up to %d seconds, to protect your backend. If it can render more pages, raise the setting live_refresh_rate.", seconds)
	}
	if f.IsReplaced {
		a.Text += " A newer signal has replaced this one, and counts too."
	}
	if f.HasMoreRecords || found.possible != nil {
		a.Text += " The records may lack some pages."
	}

	if refused := findRefusedPages(found.known, m); len(refused) > 0 {
		last := findCause(refused[len(refused)-1])
		a.Outcome, a.Advice = Waiting, last.advice
		a.Text += fmt.Sprintf(" %s refused, the last one because %s.", plural(countAttempts(refused), "attempt to subscribe was", "attempts to subscribe were"), last.sentence)
		a.Events = append(a.Events, refusalEvents(refused)...)
	} else {
		a.Text += " A page that loads or reconnects later needs no signal."
	}

	slices.SortStableFunc(a.Events, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return f.addCaveats(m, a)
}

// findSignalled returns a connection of c that was due to get the signal or its replacement, or
// nil. It prefers a connection on which the signal is known to have left the node.
func (f *Facts) findSignalled(c *client, m *target) (due *records.Record, hasLeftNode bool) {
	for _, r := range c.connections {
		mayBeSent := f.mayHaveCarried(r, m) || f.IsReplaced && r.After < m.id && r.Sent > m.id
		if mayBeSent && !wasKilled(r) && minBytesSent(r, m.later) >= r.Unacknowledged {
			return r, true
		}

		wasConnected := r.After < m.id && !m.wasPushedBefore(r) && !endedBefore(r, m.pushed)
		if mayBeSent || wasConnected {
			due = r
		}
	}
	return due, false
}

// findRefusedPages returns the refused attempts since shortly before the push, oldest first, unless
// their client has subscribed afterwards.
func findRefusedPages(known *clientSet, m *target) (refused []*records.Record) {
	for _, r := range known.refused[max(0, len(known.refused)-maxRefusalEvents):] {
		// A page that was hidden for long tries its old token once, and then fetches a new one.
		isRenewal := r.Reason == records.TokenExpired && r.Refused == 1
		if isRenewal || endedBefore(r, m.pushed.Add(-recentlyLeftWindow)) {
			continue
		}

		hasReturned := func(c client) bool { return !c.lastConnection().Began.Before(r.Ended) && c.resembles(r) }
		if !slices.ContainsFunc(known.all, hasReturned) {
			refused = append(refused, r)
		}
	}
	return refused
}

// nameOrCount returns a text such as `user "42"` or "3 users".
func nameOrCount(clients []*client) string {
	if len(clients) == 1 {
		return clients[0].name()
	}
	return countClients(clients)
}

// startedAfter reports whether the client of d has chosen to start an HTTP stream after the
// message. A web page does so if its backend has rendered it with the key's position.
func (d *delivery) startedAfter(m *target) bool {
	r := d.notRequested
	return d.outcome == Waiting && r != nil && r.Protocol == "stream" && r.Device == "" && r.After >= m.id
}
