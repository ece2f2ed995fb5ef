package why

import (
	"cmp"
	"slices"

	"gopush/internal/feature/notify"
)

// Fate says in a word what has become of the notification of a message for one user.
type Fate string

// All values of a Fate.
const (
	FateSent       Fate = "sent"    // a push service has accepted it
	FateBackend    Fate = "backend" // only the backend has got it
	FateWaiting    Fate = "waiting"
	FateFailing    Fate = "failing" // the node tries again
	FateFailed     Fate = "failed"
	FateSeenInTime Fate = "seen_in_time"
	FateMuted      Fate = "muted"
	FateSignedOut  Fate = "signed_out"
	FateNoPhone    Fate = "no_phone"
	FateSilent     Fate = "silent" // the message was not meant to wake this user
	FateGone       Fate = "gone"
	FateOutdated   Fate = "outdated"
	FateOmitted    Fate = "omitted"
	FateUnknown    Fate = "unknown"
)

// A clause is a part of a sentence about a notification. Its advice may be empty.
type clause struct {
	fate         Fate
	text, advice string
}

// after returns c with a prefix before its text.
func (c clause) after(prefix string) clause {
	c.text = prefix + c.text
	return c
}

// joinClauses combines the clauses about one or more receivers. The result has the fate that most
// needs an operator's attention, except that one dead phone does not hide a success.
func joinClauses(all []clause) clause {
	rising := []Fate{FateBackend, FateWaiting, FateFailed, FateSent, FateFailing}
	joined := all[0]
	for _, c := range all[1:] {
		joined.text += "; " + c.text
		joined.advice = cmp.Or(joined.advice, c.advice)
		if joined.fate == FateNoPhone || slices.Index(rising, c.fate) > slices.Index(rising, joined.fate) {
			joined.fate = c.fate
		}
	}
	return joined
}

const (
	noPhoneNotified = "no phone was notified, because "
	burstCause      = "phones show only the newest five messages of a burst or an outage"
)

// describeSkip returns a clause that can follow "because".
func describeSkip(skip notify.Skip) clause {
	switch skip {
	case notify.SkipSignedOut: // A backend sends the same request for both.
		return clause{fate: FateSignedOut, text: "the user was banned or signed out everywhere at that time"}
	case notify.SkipMuted:
		return clause{fate: FateMuted, text: "the user had muted the key"}
	case notify.SkipSeen:
		return clause{fate: FateSeenInTime, text: "the user saw it in time"}
	case notify.SkipOwn:
		return clause{fate: FateSilent, text: "the user has sent the message"}
	case notify.SkipSilent:
		return clause{fate: FateSilent, text: "a version with wake_after=0 had replaced it"}
	case notify.SkipGone:
		return clause{fate: FateGone, text: "it was no longer stored by then"}
	case notify.SkipOutdated:
		return clause{fate: FateOutdated, text: "it had waited for longer than webpush.ttl"}
	case notify.SkipOmitted:
		return clause{fate: FateOmitted, text: burstCause}
	}
	return clause{fate: FateUnknown, text: "of a reason that only a newer version of gopush knows"}
}
