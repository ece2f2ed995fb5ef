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

// Deadline says that the users of Key are woken unless they acknowledge a message within Delay.
type Deadline struct {
	Key   string
	ID    int64
	Delay time.Duration
}
