package message

import (
	"errors"
	"time"
)

// Schedule says when a push is to be applied. Package feature/schedule takes such pushes before
// they reach the hub or a link. It sets Name and At when it has stored the push, so pushes must not
// share a Schedule.
type Schedule struct {
	Name  string    // the push replaces the key's scheduled push of this name; may be empty
	At    time.Time // if it is zero, the push is due after Delay
	Delay time.Duration
	// Cancels means that the push has no message. It cancels the key's scheduled push with this Name,
	// or all of them if Name is empty.
	Cancels bool
}

// ErrSchedule means that a push cannot be scheduled in the way that it asks for.
var ErrSchedule = errors.New("cannot schedule")
