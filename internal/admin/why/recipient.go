package why

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
)

// Recipient holds the facts that decide whether one user has seen the messages of a key, and
// whether the user's phones were notified. Browsers with Web Push count as phones.
type Recipient struct {
	User     string // as in records.Record
	Marks    InboxMarks
	IsMember bool // the user owns the key, or has a position or a browser in it
	// ReadUpTo is the read marker, and DeliveredUpTo is the highest position of a device.
	ReadUpTo, DeliveredUpTo int64

	Account
	WakeUps []WakeUp
	// RecordedSince is the time of the oldest push whose wake-up is certain to be still recorded.
	RecordedSince time.Time
}

// InboxMarks extends Marks with the methods of positions.Marks that describe seen messages,
// archived messages and mutes.
type InboxMarks interface {
	Marks
	Seen() int64
	IsArchived(id int64) bool
	IsMutedForEver() bool
	MuteChanged() time.Time
}

// Account holds the facts about a user that apply to all keys.
type Account struct {
	Phones    []Phone
	HadPhone  bool      // the user has registered a phone at some time
	CanNotify bool      // the node has an app or Web Push
	RevokedAt time.Time // when the user's tokens were last revoked; may be zero
	IsBanned  bool      // the user has not signed in since
	ErasedAt  time.Time // when the user was last erased; may be zero
}

// Phone is a registered phone or browser.
type Phone struct {
	ID, Label string
	Since     time.Time // zero if it is not known
}

// A WakeUp says that the user was woken for the messages from First to Last.
type WakeUp struct {
	First, Last int64
	Time        time.Time
	IsOmitted   bool                    // phones show only newer messages of the burst
	Results     map[string]Notification // by Phone.ID
}

// ExplainToUser returns a text that says whether f.Recipient has seen a message, and what
// happened on each phone. It needs neither f.Records nor f.Positions. The advice may be empty.
func (f *Facts) ExplainToUser(id int64) (text, advice string) {
	m := f.findTarget(id)
	phones, advice := f.describePhones(m)
	return f.addUnfinishedErasure(m, f.describeSight(m)+"; "+phones+".", advice)
}

// FormatMoment formats a time for a sentence.
func FormatMoment(t time.Time) string { return t.UTC().Format("2 Jan 2006 15:04:05 UTC") }

// sightOf returns "Read", "Archived", "Seen", or "" if the user has not seen the message.
func (r *Recipient) sightOf(id int64) string {
	switch isRead, set := r.Marks.Read(id); {
	case isRead, set.IsZero() && id <= r.ReadUpTo:
		return "Read"
	case r.Marks.IsArchived(id):
		return "Archived"
	case id <= r.Marks.Seen(), !set.IsZero():
		return "Seen"
	}
	return ""
}

func (f *Facts) describeSight(m *target) string {
	r := f.Recipient
	sight := r.sightOf(m.firstID())
	switch {
	case r.wasErasedAfter(m) && m.stored == nil:
		return "Not known to have been seen, and it is no longer stored"
	case r.wasErasedAfter(m): // A new enrolment marks all earlier messages as read.
		return "Not known to have been seen"
	case m.stored == nil: // The marks of a message expire with it.
		return cmp.Or(sight, "Not known to have been seen") + ", and it " + f.describeEnd(m)
	case sight == "" && m.id <= r.DeliveredUpTo:
		return "Not seen, although a device has received it"
	}
	return cmp.Or(sight, "Not seen")
}

// describeEnd says why a message is no longer stored.
func (f *Facts) describeEnd(m *target) string {
	switch d := f.findDeletion(m.id); {
	case f.IsReplaced:
		return "was replaced by a later version"
	case d != nil:
		return fmt.Sprintf("was deleted by %q", d.By)
	case m.mayBeLost:
		return "may have been lost by the store"
	case f.Full:
		return "has made room for newer messages"
	}
	return "has expired"
}

const (
	noPhoneNotified = "no phone was notified, because "
	burstCause      = "it came in a burst, of which phones show only the newest five messages"
)

// describePhones returns a clause about the phones of the recipient.
func (f *Facts) describePhones(m *target) (text, advice string) {
	r, id := f.Recipient, m.firstID()
	covers := func(w WakeUp) bool { return w.First <= id && id <= w.Last && !w.Time.Before(r.ErasedAt) }
	if i := slices.IndexFunc(r.WakeUps, covers); i >= 0 {
		return f.describeWakeUp(m, &r.WakeUps[i])
	}
	if r.wasErasedAfter(m) {
		return "it is not known whether a phone was notified, because the user was erased on " + FormatMoment(r.ErasedAt), ""
	}
	deadline, isWaiting := f.Deadlines[id]
	switch {
	case !isWaiting && !r.CanNotify:
		return noPhoneNotified + noAppCause, ""
	case !isWaiting && f.lacksDeadline(m):
		return noPhoneNotified + "the push had no wake_after", "Set wake_after in the push or in the key's namespace."
	case !isWaiting && m.pushed.Before(r.RecordedSince) && !r.wasMutedAtPush(m):
		return "there is no record of a phone's notification, but the message is older than such records", ""
	}
	switch cause := cmp.Or(f.findObstacle(m), r.explainMissingPhones()); {
	case cause != "":
		return noPhoneNotified + cause, ""
	case isWaiting && deadline.After(f.Now):
		return "the phones' notification is still waiting for its deadline, " + FormatMoment(deadline), ""
	case isWaiting:
		return "the phones' notification is still waiting, although it was due on " + FormatMoment(deadline), ""
	case r.Marks.MuteChanged().After(m.pushed):
		return "no phone was notified, probably because of a mute that the user has ended since", ""
	case !r.RevokedAt.IsZero():
		return "no phone was notified so far, possibly because the user was signed out on " + FormatMoment(r.RevokedAt), ""
	}
	return "no phone was notified so far: the deadline may be still to come, or the user or the phone was added after it", ""
}

// wasErasedAfter reports whether an erasure has deleted what was known about the user and m.
func (a *Account) wasErasedAfter(m *target) bool {
	return m.precedesErasure(a.ErasedAt)
}

func (r *Recipient) wasMutedAtPush(m *target) bool {
	return r.Marks.MuteEnd() >= m.firstID() && r.Marks.MuteChanged().Before(m.pushed)
}

func (f *Facts) lacksDeadline(m *target) bool {
	return m.stored != nil && (m.stored.Wake == message.WakesNever || m.stored.Wake == message.WakesByNamespace && f.Policy.WakeAfter == 0)
}

// findObstacle returns the reason why the message notifies none of the recipient's phones, or "".
func (f *Facts) findObstacle(m *target) string {
	switch r, id := f.Recipient, m.firstID(); {
	case r.User == m.sender():
		return "the user has sent the message"
	case r.IsBanned && r.RevokedAt.Before(m.pushed):
		return r.describeBan()
	case r.wasMutedAtPush(m):
		return r.describeMute()
	case r.sightOf(id) != "":
		return "the user saw it in time"
	case r.Marks.MuteEnd() >= id:
		return r.describeMute()
	case !f.Policy.IsInbox && id <= r.DeliveredUpTo:
		return "a device acknowledged it, and its namespace does not have inbox = true"
	case r.IsBanned:
		return r.describeBan()
	case !r.IsMember:
		return "the user is not enrolled in the key"
	case m.stored == nil:
		return "it had no wake_after, or was gone by then"
	case m.stored.Wake == message.WakesByNamespace && m.stored.Expires.Sub(m.pushed) <= f.Policy.WakeAfter:
		return "it expires before wake_after has passed"
	}
	return ""
}

// describeMute returns a clause about the recipient's latest mute.
func (r *Recipient) describeMute() string {
	if r.Marks.IsMutedForEver() {
		return "the user has muted the key"
	}
	return "the user has muted the key until " + FormatMoment(message.IDTime(r.Marks.MuteEnd()))
}

// describeBan returns a clause that says that the user was banned or signed out everywhere. The
// node cannot tell the two cases apart, because a backend sends the same request for both.
func (a *Account) describeBan() string {
	return "the user was banned or signed out everywhere on " + FormatMoment(a.RevokedAt) + ", and has not signed in since"
}

const noAppCause = "the node has neither a phone_app nor Web Push"

// explainMissingPhones returns why the user has no phone, or "" if there is one.
func (a *Account) explainMissingPhones() string {
	switch {
	case !a.CanNotify:
		return noAppCause
	case len(a.Phones) > 0:
		return ""
	case a.HadPhone && !a.RevokedAt.IsZero():
		return "the user was signed out everywhere on " + FormatMoment(a.RevokedAt) + ", and no phone is registered again"
	case a.HadPhone:
		return "the user has signed out on the last phone, or that phone was removed"
	}
	return "the user has no phone"
}
