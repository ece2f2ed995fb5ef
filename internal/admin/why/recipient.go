package why

import (
	"slices"
	"strings"
	"time"

	"gopush/internal/feature/notify"
)

// Recipient holds the facts that decide whether one user has seen the messages of a key, and
// whether the user's phones were notified. Browsers with Web Push count as phones.
type Recipient struct {
	User     string // as in records.Record
	Marks    InboxMarks
	IsMember bool // the user owns the key, or has a position or a browser in it
	// ReadUpTo is the read marker, and DeliveredUpTo is the highest position of a device.
	ReadUpTo, DeliveredUpTo int64
	Positions               []Position // the same positions, with their times

	Account
	WakeUps []WakeUp
	Skips   map[int64]notify.Skip // why the user was not woken, by first ID; nil outside personal inboxes
	// RecordedSince is the time of the oldest push whose wake-up is certain to be still recorded.
	RecordedSince time.Time
	// Successor is the ID of the current version if the explained message was replaced, or 0.
	Successor int64
}

// InboxMarks extends Marks with the methods of positions.Marks that describe mutes.
type InboxMarks interface {
	Marks
	MuteChanged() time.Time
}

// Account holds the facts about a user that apply to all keys.
type Account struct {
	Phones    []Phone
	HadPhone  bool      // the user has registered a phone at some time
	CanNotify bool      // the node has an app or Web Push
	HasEvents bool      // the node stores events for the backend
	RevokedAt time.Time // when the user's tokens were last revoked; may be zero
	IsBanned  bool      // the user has not signed in since
	ErasedAt  time.Time // when the user was last erased; may be zero
}

// Phone is a registered phone or browser.
type Phone struct {
	ID, Label string
	Since     time.Time // zero if it is not known
	Renewed   time.Time // the latest registration; set only if Since is not known
}

// A WakeUp says that the user was woken for the messages from First to Last.
type WakeUp struct {
	First, Last int64
	Time        time.Time
	IsOmitted   bool                    // phones show only newer messages of the burst
	Results     map[string]Notification // by Phone.ID
	Event       Notification            // for the backend; its State is empty if there was none
}

// Sight says how far the user has got with a message.
type Sight string

// All values of a Sight.
const (
	SightUnseen    Sight = "unseen"
	SightDelivered Sight = "delivered" // unseen, but a device has acknowledged it
	SightSeen      Sight = "seen"
	SightRead      Sight = "read"
	SightArchived  Sight = "archived"
	SightUnknown   Sight = "unknown"
)

// addStory adds to a verdict whether f.Recipient has seen the message, and what happened on each
// phone and at the webhook.
func (f *Facts) addStory(m *target, a Answer) Answer {
	r, receivers := f.Recipient, f.describeReceivers(m)
	a.Sight, a.Fate = r.sightOf(m), receivers.fate

	// The verdict names the removal only if that has kept the message from a client.
	if removal, _ := f.explainRemoval(m); m.evidence == wasStored && !strings.Contains(a.Text, removal) {
		a.Text += " " + removal
	}

	sight := a.Sight.describe()
	switch {
	case r.CanNotify, r.HasEvents, r.findWakeUp(m) != nil:
		a.add(asSentence(sight+"; "+receivers.text), receivers.advice)
	case r.wasErasedAfter(m):
		a.Text += asSentence(sight + "; the user was erased on " + FormatMoment(r.ErasedAt))
	case r.IsBanned:
		a.Text += asSentence(sight + "; at present, " + isBannedNow)
	case a.Sight != SightRead || a.State != StateRead: // Otherwise the verdict has said it.
		a.Text += asSentence(sight)
	}
	return a
}

// FormatMoment formats a time for a sentence.
func FormatMoment(t time.Time) string { return t.UTC().Format("2 Jan 2006 15:04:05 UTC") }

func (r *Recipient) sightOf(m *target) Sight {
	id := m.firstID()
	switch isRead, set := r.Marks.Read(id); {
	case r.wasErasedAfter(m): // A new enrolment marks all earlier messages as read.
		return SightUnknown
	case isRead, set.IsZero() && id <= r.ReadUpTo && m.stored != nil && !r.wasEnrolledAfter(m):
		return SightRead
	case r.Marks.IsArchived(id):
		return SightArchived
	case !set.IsZero(), r.Skips[id] == notify.SkipSeen:
		return SightSeen
	case m.stored == nil: // The user may have opened the inbox after the message was gone.
		return SightUnknown
	case id <= r.Marks.Seen():
		return SightSeen
	case m.id <= r.DeliveredUpTo:
		return SightDelivered
	case r.wasEnrolledAfter(m):
		return SightUnknown
	}
	return SightUnseen
}

func (r *Recipient) wasEnrolledAfter(m *target) bool {
	return slices.ContainsFunc(r.Positions, func(p Position) bool { return p.wasEnrolledAfter(m) })
}

func (s Sight) isSeen() bool { return s == SightSeen || s == SightRead || s == SightArchived }

func (s Sight) describe() string {
	return map[Sight]string{
		SightUnseen: "Not seen", SightDelivered: "Not seen, although a device has received it",
		SightSeen: "Seen", SightRead: "Read", SightArchived: "Archived", SightUnknown: "Not known to have been seen",
	}[s]
}

// wasErasedAfter reports whether an erasure has deleted what was known about the user and m.
func (a *Account) wasErasedAfter(m *target) bool {
	return m.precedesErasure(a.ErasedAt)
}
