package message

import "fmt"

// unitOfTime returns the unit in which n is a plausible Unix time, or "". Each range begins in the
// year 2001, and ends in 2096, or in 2286 for seconds. No ID that a node has assigned lies in one of
// these ranges.
func unitOfTime(n int64) string {
	switch {
	case 1e9 <= n && n < 1e10:
		return "seconds"
	case 1e12 <= n && n < 4e12:
		return "milliseconds"
	case 1e15 <= n && n < 4e15:
		return "microseconds"
	case 1e18 <= n && n < 4e18:
		return "nanoseconds"
	}
	return ""
}

// CheckNotTime returns an error that matches ErrNotIssued if id, which should be the ID of one of a
// key's messages, is a Unix time instead. The parameter "oldest" is the ID of the key's oldest stored
// message, or 0.
//
// With XADD, a backend can choose low IDs, which may look like times. So every id is accepted
// unless the key's oldest message shows that the key has no low IDs.
func CheckNotTime(id, oldest int64) error {
	if oldest >= lowestAssignedID && unitOfTime(id) != "" {
		return timeAsID(id)
	}
	return nil
}

// timeAsID is the error for a Unix time that was given instead of an ID.
type timeAsID int64

func (t timeAsID) Error() string {
	return fmt.Sprintf("%d looks like a Unix time in %s; give the ID of a message, such as 1797964219429-7236", int64(t), unitOfTime(int64(t)))
}

func (timeAsID) Unwrap() error { return ErrNotIssued }
