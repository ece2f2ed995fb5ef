package why

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"gopush/internal/feature/notify"
)

// findWakeUp returns the recipient's wake-up for m, or nil.
func (r *Recipient) findWakeUp(m *target) *WakeUp {
	for i := range r.WakeUps {
		if w := &r.WakeUps[i]; w.First <= m.firstID() && m.firstID() <= w.Last && !w.Time.Before(r.ErasedAt) {
			return w
		}
	}
	return nil
}

// describeReceivers returns a clause about the recipient's phones and the backend.
func (f *Facts) describeReceivers(m *target) clause {
	w := f.Recipient.findWakeUp(m)
	switch {
	case w == nil || w.Event.State == "":
		return f.describePhones(m)
	case !f.Recipient.CanNotify && len(w.Results) == 0:
		return w.Event.describeEvent()
	}
	// The backend's event must not hide what has happened on the user's phones.
	phones, event := f.describePhones(m), w.Event.describeEvent()
	both := joinClauses([]clause{phones, event})
	if phones.fate != FateNoPhone && event.fate != FateFailing {
		both.fate = phones.fate
	}
	return both
}

// describeEvent returns a clause about the event message.unacknowledged.
func (n *Notification) describeEvent() clause {
	switch n.State {
	case Accepted:
		return clause{fate: FateBackend, text: "the webhook accepted the wake-up"}
	case Queued:
		return clause{fate: FateWaiting, text: "the wake-up waits to be sent to the webhook"}
	case Failed:
		return clause{FateFailing, fmt.Sprintf("the webhook is failing, and the node tries again (%s)", n.Error), "Check the backend at webhook.url."}
	}
	return clause{fate: FateBackend, text: "the wake-up was stored as an event for the backend"}
}

// describePhones returns a clause about the phones of the recipient.
func (f *Facts) describePhones(m *target) clause {
	r := f.Recipient
	w := r.findWakeUp(m)
	if w == nil {
		return f.describeUnwoken(m)
	}
	if w.IsOmitted {
		return describeSkip(notify.SkipOmitted).after(noPhoneNotified)
	}
	var clauses []clause
	for _, id := range slices.Sorted(maps.Keys(w.Results)) {
		clauses = append(clauses, f.describeResult(m, w, id))
	}
	for _, p := range r.Phones {
		if _, hasResult := w.Results[p.ID]; !hasResult && !f.wasRegisteredAfter(p, w) {
			clauses = append(clauses, f.describeMissingResult(m, w, p).after(p.Label))
		}
	}
	if len(clauses) == 0 {
		return r.describeNoPhone(w.Time).after(noPhoneNotified)
	}
	return joinClauses(clauses)
}

// wasRegisteredAfter reports whether a phone without a result was registered after w. For a
// browser, the node may know only the time of the latest renewal. In an inbox that time is enough,
// because a browser that was registered before w gets a result when its job runs.
func (f *Facts) wasRegisteredAfter(p Phone, w *WakeUp) bool {
	return p.Since.After(w.Time) || f.Policy.IsInbox && p.Renewed.After(w.Time)
}

// describeNoPhone explains a wake-up that has found no phone. Only the advice depends on the phones
// that the user has now.
func (a *Account) describeNoPhone(woken time.Time) clause {
	if !a.CanNotify {
		return clause{fate: FateSilent, text: "the node has neither a phone_app nor Web Push"}
	}
	c := clause{fate: FateNoPhone, text: "the user had no phone at that time"}
	if !a.RevokedAt.IsZero() && a.RevokedAt.Before(woken) {
		c.text = "the user was signed out everywhere on " + FormatMoment(a.RevokedAt) + ", and had no phone at the deadline"
	}
	switch {
	case len(a.Phones) > 0:
		c.advice = "The user has registered a phone since."
	case a.HadPhone:
		c.advice = "The user has signed out on the last phone, or that phone was removed."
	default:
		c.advice = "The user has not registered a phone yet."
	}
	return c
}

func (f *Facts) describeMissingResult(m *target, w *WakeUp, p Phone) clause {
	switch {
	case f.findObstacle(m) != "":
		return clause{fate: FateUnknown, text: " has no recorded attempt"}
	case p.Renewed.After(w.Time):
		return clause{fate: FateUnknown, text: " is still waiting for its turn, or was registered only later"}
	case !f.Policy.IsInbox:
		return clause{fate: FateUnknown, text: " is still waiting for its turn, or was sent a later message instead"}
	}
	return clause{fate: FateWaiting, text: " is still waiting for its turn"}
}

// describeResult returns a clause about the latest attempt to notify the phone with the given ID.
func (f *Facts) describeResult(m *target, w *WakeUp, id string) clause {
	n, phones := w.Results[id], f.Recipient.Phones
	phone, isRetried := cmp.Or(n.Label, "a former device ("+n.Receiver+")"), false
	if i := slices.IndexFunc(phones, func(p Phone) bool { return p.ID == id }); i >= 0 {
		phone = phones[i].Label
		isRetried = n.IsRetried && !phones[i].Since.After(n.Time) && f.findObstacle(m) == ""
	}
	c := clause{FateFailed, fmt.Sprintf("sending to %s has failed (%s)", phone, n.Error), n.Remedy}
	switch {
	case n.State == "" && n.Skip == notify.SkipSeen:
		c.fate, c.text = FateSeenInTime, phone+" was not notified, because the user had the message before its turn came"
	case n.State == "":
		return describeSkip(n.Skip).after(phone + " was not notified, because ")
	case n.State == Accepted:
		c.fate, c.text = FateSent, "the push service accepted it for "+phone+" on "+FormatMoment(n.Time)
	case n.IsRemoved:
		c.text = fmt.Sprintf("%s had a dead token, and was removed (%s)", phone, cmp.Or(n.Reason, n.Error))
	case n.Skip == notify.SkipSeen:
		c.text += ", and the user saw the message before the next attempt"
	case n.Skip != "":
		c.text += ", and was given up because " + describeSkip(n.Skip).text
	case isRetried && n.IsPaused:
		c.fate, c.text = FateFailing, fmt.Sprintf("%s is paused (%s)", phone, n.Error)
	case isRetried:
		c.fate, c.text = FateFailing, fmt.Sprintf("sending to %s is failing, and the node tries again (%s)", phone, n.Error)
	}
	return c
}

// asSentence turns a clause into a sentence that can be appended to a text.
func asSentence(clause string) string { return " " + strings.ToUpper(clause[:1]) + clause[1:] + "." }
