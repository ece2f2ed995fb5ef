package web

import (
	"strconv"
	"time"

	"gopush/internal/message"
)

// parseWakeAfter converts the query parameter wake_after to a value of message.Push.WakeAfter.
func parseWakeAfter(s string) (time.Duration, error) {
	seconds, err := strconv.ParseUint(s, 10, 32)
	if err != nil {
		return 0, BadParameter("wake_after is a number of seconds from 0 to %d", message.MaxWakeAfter/time.Second)
	}
	return wakeAfter(uint32(seconds)), nil
}

// wakeAfter converts seconds to a value of message.Push.WakeAfter. 0 seconds turn the wake-up off.
func wakeAfter(seconds uint32) time.Duration {
	if seconds == 0 {
		return message.NoWake
	}
	return time.Duration(seconds) * time.Second
}
