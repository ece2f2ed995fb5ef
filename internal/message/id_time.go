package message

import "fmt"

// unitOfTime returns the unit in which n is a Unix time of this century, or "". No ID that a node
// has assigned lies in one of these ranges.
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
// key's messages, is a Unix time. The parameter "oldest" is the ID of the key's oldest stored
// message, or 0. It distinguishes such a mistake from a low ID that a backend has chosen with XADD.
func CheckNotTime(id, oldest int64) error {
	const lowestAssigned = 1e16 // the year 2001
	if oldest >= lowestAssigned && unitOfTime(id) != "" {
		return timeAsID(id)
	}
	return nil
}

type timeAsID int64

func (t timeAsID) Error() string {
	return fmt.Sprintf("%d looks like a Unix time in %s; give the ID of a message, such as 1797964219429-7236", int64(t), unitOfTime(int64(t)))
}

func (timeAsID) Unwrap() error { return ErrNotIssued }
