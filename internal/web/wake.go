package web

import (
	"time"

	"gopush/internal/base/timetext"
	"gopush/internal/message"
)

// parseWakeAfter converts wake_after to a value of message.Push.WakeAfter. 0 seconds turn the
// wake-up off. The function "refuse" makes the error.
func parseWakeAfter(text string, refuse func(string, ...any) *Error) (time.Duration, error) {
	d, ok := timetext.ParseSeconds(text)
	switch {
	case !ok:
		return 0, refuse("wake_after is a number of seconds from 0 to %d, or a duration such as 90s or 2h", message.MaxWakeAfter/time.Second)
	case d == 0:
		return message.NoWake, nil
	}
	return d, nil
}
