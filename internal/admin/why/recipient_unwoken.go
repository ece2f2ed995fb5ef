package why

import (
	"slices"
	"time"

	"gopush/internal/feature/notify"
	"gopush/internal/message"
)

// describeUnwoken returns a clause about a message for which the recipient has no wake-up. It names
// a cause only if that was recorded, or if the facts prove that it held at the deadline. The
// present marks prove little, because a user who asks has usually found the message by now.
func (f *Facts) describeUnwoken(m *target) clause {
	r, nothing := f.Recipient, "no phone was notified"
	if !r.CanNotify && r.HasEvents {
		nothing = "the backend got no wake-up"
	}
	if r.wasErasedAfter(m) {
		return clause{fate: FateUnknown, text: "it is not known whether a notification was sent, because the user was erased on " + FormatMoment(r.ErasedAt)}
	}
	if c := f.findCause(m); c.fate != "" {
		return c.after(nothing + ", because ")
	}
	deadline, isWaiting := f.deadlineOf(m)
	var c clause
	switch {
	case isWaiting && deadline.After(f.Now):
		c = clause{fate: FateWaiting, text: "the notification is still waiting for its deadline, " + FormatMoment(deadline)}
	case isWaiting:
		c = clause{fate: FateWaiting, text: "the notification is still waiting, although it was due on " + FormatMoment(deadline)}
	case deadline.Before(r.RecordedSince):
		c = clause{fate: FateUnknown, text: "it is not known whether the user was notified, because the message is older than such records"}
	case r.Successor != 0:
		later := message.FormatID(r.Successor)
		return clause{FateGone, "any notification is left to the version " + later, "Ask about " + later + " instead."}
	case r.sightOf(m).isSeen(): // No notification can follow.
		c = clause{fate: FateUnknown, text: nothing + ", and the cause is unknown"}
	default:
		c = clause{fate: FateUnknown, text: nothing + " so far, and the cause is unknown"}
	}
	if obstacle := f.findObstacle(m); obstacle != "" && obstacle != noLongerNeeded {
		c.text += "; at present, " + obstacle
	}
	return c
}

// delayOf returns the wake_after of m, or 0 if it has none or it is not known.
func (f *Facts) delayOf(m *target) time.Duration {
	switch {
	case m.stored == nil:
		return 0
	case m.stored.Wake == message.WakesByNamespace:
		return f.Policy.WakeAfter
	}
	return m.stored.WakeAfter
}

// deadlineOf returns the deadline of m, or the time of its push if the deadline is not known. It
// also reports whether the deadline is known to be unhandled.
func (f *Facts) deadlineOf(m *target) (_ time.Time, isWaiting bool) {
	if deadline, ok := f.Deadlines[m.firstID()]; ok {
		return deadline, true
	}
	deadline := message.IDTime(m.firstID()).Add(f.delayOf(m))
	return deadline, f.delayOf(m) > 0 && deadline.After(f.Now)
}

// findCause returns why m does not wake the recipient, or the zero clause if that is not certain.
func (f *Facts) findCause(m *target) clause {
	r, id := f.Recipient, m.firstID()
	deadline, isWaiting := f.deadlineOf(m)
	_, hasDeadline := f.Deadlines[id]
	usesNamespace := !hasDeadline && m.stored != nil && m.stored.Wake == message.WakesByNamespace
	switch {
	case r.Skips[id] != "":
		return describeSkip(r.Skips[id])
	case r.wasEnrolledAfter(m):
		return clause{fate: FateSilent, text: "the user was enrolled later, which marks earlier messages as read"}
	case m.stored != nil && m.stored.Wake == message.WakesNever:
		return clause{fate: FateSilent, text: "the push had no wake_after (it was set to 0)"}
	case usesNamespace && f.Policy.WakeAfter == 0:
		return clause{FateSilent, "the push had no wake_after", "Set wake_after in the push or in the key's namespace."}
	case !r.CanNotify && !r.HasEvents:
		return clause{fate: FateSilent, text: "the node has neither a phone_app nor Web Push, nor a webhook"}
	case usesNamespace && m.stored.Expires.Sub(message.IDTime(id)) <= f.Policy.WakeAfter:
		return clause{fate: FateSilent, text: "it expires before wake_after has passed"}
	case r.User == m.sender():
		return describeSkip(notify.SkipOwn)
	case isWaiting && m.stored == nil && !f.IsReplaced:
		return describeSkip(notify.SkipGone)
	case m.stored == nil && !f.IsReplaced && r.Skips != nil && m.pushed.After(r.RecordedSince):
		// Any other cause would have been recorded.
		return clause{fate: FateGone, text: "it had no wake_after, or was gone by then"}
	case !isWaiting && r.IsBanned && r.RevokedAt.Before(deadline):
		return describeSkip(notify.SkipSignedOut)
	case !isWaiting && r.Marks.MuteEnd() >= id && r.Marks.MuteChanged().Before(deadline):
		return describeSkip(notify.SkipMuted)
	case deadline.After(f.Now) && r.sightOf(m).isSeen(), r.hadRead(id, deadline):
		return describeSkip(notify.SkipSeen)
	case !f.Policy.IsInbox && slices.ContainsFunc(r.Positions, func(p Position) bool { return p.hadReached(id, deadline) }):
		return clause{fate: FateSeenInTime, text: "a device acknowledged it, and its namespace does not have inbox = true"}
	}
	return clause{}
}

// hadRead reports whether the user is known to have read a message before the given time.
func (r *Recipient) hadRead(id int64, before time.Time) bool {
	if isRead, set := r.Marks.Read(id); isRead && set.Before(before) {
		return true
	}
	return slices.ContainsFunc(r.Positions, func(p Position) bool { return p.IsReadMarker() && p.hadReached(id, before) })
}

func (p *Position) hadReached(id int64, before time.Time) bool {
	return p.ID >= id && !p.Time.IsZero() && p.Time.Before(before)
}

const (
	noLongerNeeded = "the message needs no notification"
	isBannedNow    = "the user is banned or signed out everywhere"
)

// findObstacle returns what would keep m from notifying the recipient now, or "".
func (f *Facts) findObstacle(m *target) string {
	switch r, id := f.Recipient, m.firstID(); {
	case r.IsBanned:
		return isBannedNow
	case r.Marks.MuteEnd() >= id:
		return "the user has muted the key"
	case !r.IsMember:
		return "the user is not enrolled in the key"
	case m.stored == nil, r.sightOf(m).isSeen(), !f.Policy.IsInbox && id <= r.DeliveredUpTo:
		return noLongerNeeded
	case len(r.Phones) == 0 && r.CanNotify && !r.HasEvents:
		return "the user has no phone"
	}
	return ""
}
