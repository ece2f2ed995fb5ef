package message

import (
	"errors"
	"time"
)

const (
	// NoWake is the value of Push.WakeAfter for a message without a deadline, whatever its namespace
	// says.
	NoWake time.Duration = -1
	// MaxWakeAfter is the highest value of Push.WakeAfter.
	MaxWakeAfter = 30 * 24 * time.Hour
)

// ErrWakeAfter means that a push asks for a wake-up that cannot work.
var ErrWakeAfter = errors.New("bad wake_after")

// Deadline says that the users of Key are woken unless they acknowledge its message within Delay.
// To wake a user is to notify the user's phones and browsers, and the backend, of a missed message.
type Deadline struct {
	Key      string
	ID       int64
	Delay    time.Duration
	Priority Priority
}

// A WakeMark records in a stored message whether its push has set wake_after. If the message of a
// notification is no longer stored, a later message may take its place, and the marks show which
// of those messages may wake a user.
type WakeMark uint8

// These are the values of a WakeMark. Stores keep them, so they must not change.
const (
	WakesByNamespace WakeMark = iota // Push.WakeAfter was 0
	WakesAlways                      // Push.WakeAfter was positive
	WakesNever                       // Push.WakeAfter was NoWake
)

// WithWakeMark returns the Meta to store for a push with the given Push.WakeAfter. It does not
// change m, which may be nil. The messages of a stream get no mark.
func (m *Meta) WithWakeMark(wakeAfter time.Duration) *Meta {
	if wakeAfter == 0 || m.StreamKind() != NoStream {
		return m
	}

	marked := m.clone()
	marked.WakeAfter = max(wakeAfter, 0)
	if wakeAfter < 0 {
		marked.Wake = WakesNever
	} else {
		marked.Wake = WakesAlways
	}
	return marked
}

// WithHighPriority returns a Meta that is like m, but has IsHigh set. m may be nil.
func (m *Meta) WithHighPriority() *Meta {
	marked := m.clone()
	marked.IsHigh = true
	return marked
}

// IsHigh reports whether m was pushed with a deadline and the priority High.
func (m *Message) IsHigh() bool { return m.Meta != nil && m.Meta.IsHigh }
