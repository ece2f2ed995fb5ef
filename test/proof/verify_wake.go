package proof

import (
	"fmt"
	"slices"
)

// checkWakeUps checks the events of all conversations.
func (r *run) checkWakeUps(report *Report) {
	// A clock that is set forward makes deadlines pass early.
	wasClockSet := r.ledger.hadFaultSince(SetClock(0).Name, 0)
	for _, c := range r.wake.conversations {
		events := r.wake.events[c.key]
		addFinding := func(v Violation, format string, args ...any) {
			report.addFinding(Finding{v, fmt.Sprintf("%q: %s; the events are %v", c.key, fmt.Sprintf(format, args...), events)})
		}
		report.Checks["wake-ups"] += len(c.pushed)
		for _, id := range c.findUnwoken(events) {
			addFinding(LostWakeUp, "no event wakes %s for the message %d", sleeper, id)
		}
		for i, e := range events {
			if slices.Contains(e.users, reader) && e.message <= c.readInTime && !wasClockSet {
				addFinding(FalseWakeUp, "%s is woken for the message %d, but has acknowledged it in time", reader, e.message)
			}
			if slices.ContainsFunc(events[:i], e.isRepeatWithNewID) {
				addFinding(Duplicated, "the wake-up for the message %d has two IDs", e.message)
			}
		}
	}
}

// findUnwoken returns the IDs of the messages for which no event wakes the sleeper. A wake-up also
// covers earlier messages, but only a wrong clock lets the deadlines here pass out of order.
func (c *conversation) findUnwoken(events []wakeEvent) []int64 {
	return slices.DeleteFunc(slices.Clone(c.pushed), func(id int64) bool {
		return slices.ContainsFunc(events, func(e wakeEvent) bool {
			return (e.message <= id || c.wasClockSet) && id <= e.last && slices.Contains(e.users, sleeper)
		})
	})
}

// isRepeatWithNewID reports whether two events with different IDs wake a user for the same message.
func (e wakeEvent) isRepeatWithNewID(other wakeEvent) bool {
	return e.id != other.id && e.message == other.message &&
		slices.ContainsFunc(e.users, func(user string) bool { return slices.Contains(other.users, user) })
}
