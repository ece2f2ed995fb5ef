package message

import (
	"errors"
	"fmt"
	"strings"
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

// ParseTime parses a time in the format of RFC 3339, or in the similar forms that databases print.
// It refuses a time without an offset, because the node's time zone need not be the sender's.
func ParseTime(text string) (time.Time, error) {
	s := strings.ToUpper(strings.TrimSpace(text))
	if n := len(time.DateOnly); len(s) > n && s[n] == ' ' {
		s = s[:n] + "T" + s[n+1:]
	}
	// In a query, a plus sign that is not percent-encoded arrives as a space.
	s = strings.Replace(s, " ", "+", 1)
	for _, local := range [...]string{"2006-01-02T15:04:05", "2006-01-02T15:04"} {
		for _, offset := range [...]string{"Z07:00", "Z0700", "Z07"} {
			if t, err := time.Parse(local+offset, s); err == nil {
				return t, nil
			}
		}
		if _, err := time.Parse(local, s); err == nil {
			return time.Time{}, fmt.Errorf("%.60q has no offset; add Z for UTC, or an offset such as +02:00", text)
		}
	}
	return time.Time{}, fmt.Errorf("%.60q is not a time with an offset, such as 2030-01-31T09:00:00+02:00 (RFC 3339)", text)
}
