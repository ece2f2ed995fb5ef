package message

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// An ID has two forms as text. The parsers differ in how they read shorter numbers:
//
//	Text                 Form             ParseID                     ParseWholeID
//	1797964219429-7236   MS-SEQ           the ID                      the ID
//	17979642194297236    one number       the ID                      the ID
//	1797964219429        up to 15 digits  milliseconds, as in Redis   a low ID

// FormatID formats id for the HTTP API and for Redis clients as "MS-SEQ". MS is the milliseconds
// since the epoch, and SEQ is the remainder, from 0 to 9999. The result works as a Redis stream ID.
func FormatID(id int64) string { return string(AppendID(make([]byte, 0, 24), id)) }

// AppendID appends what FormatID returns to dst.
func AppendID(dst []byte, id int64) []byte {
	dst = strconv.AppendInt(dst, id/idsPerMS, 10)
	dst = append(dst, '-')
	return strconv.AppendInt(dst, id%idsPerMS, 10)
}

// ParseID parses an ID from a backend; see the table at the top of this file. It refuses a number
// that looks like a Unix time in seconds, microseconds or nanoseconds.
func ParseID(s string) (int64, error) {
	const maxMilliDigits = 15
	if strings.Contains(s, "-") {
		return ParseWholeID(s)
	}
	n, err := parseDigits(s, s)
	if err != nil {
		return 0, err
	}

	if unit := unitOfTime(n); unit != "" && unit != "milliseconds" {
		return 0, fmt.Errorf("%d looks like a Unix time in %s; give the time in milliseconds, or an ID such as 1797964219429-7236", n, unit)
	}
	if len(s) <= maxMilliDigits {
		return parseParts(s, "0", s) // The number counts milliseconds, and stands for "MS-0".
	}
	return nearestDouble(n), nil
}

// ParseWholeID parses an ID from a subscriber. Unlike ParseID, it never reads a number as a time.
func ParseWholeID(s string) (int64, error) {
	if ms, seq, found := strings.Cut(s, "-"); found {
		return parseParts(ms, seq, s)
	}
	id, err := parseDigits(s, s)
	return nearestDouble(id), err
}

// IDFromNumber interprets a number that a Redis client has sent as a position. If n is a complete
// message ID, it returns that ID. If n is a time in milliseconds, ok is false. The two cannot be
// confused, because milliseconds stay below lowestAssignedID until the year 318857.
func IDFromNumber(n uint64) (id int64, ok bool) {
	if n < lowestAssignedID || n > math.MaxInt64 {
		return 0, false
	}
	return nearestDouble(int64(n)), true
}

// parseParts parses the two parts of an ID in the form "MS-SEQ". The argument "input" is the whole
// text, for error messages.
func parseParts(msText, seqText, input string) (int64, error) {
	ms, err := parseDigits(msText, input)
	if err != nil {
		return 0, err
	}
	seq, err := parseDigits(seqText, input)
	if err != nil {
		return 0, err
	}
	if seq >= idsPerMS || ms > (math.MaxInt64-seq)/idsPerMS {
		return 0, fmt.Errorf("ID %.50q is out of range", input)
	}
	return ms*idsPerMS + seq, nil
}

// nearestDouble undoes JavaScript's formatting of a message ID. IDs after 2027-01-31 are above
// 2^54. JavaScript prints them with only as many digits as are needed to identify the double, and
// pads with a zero: 18014398509481992 becomes 18014398509481990. A client that resumed from that
// number would get its last message again.
func nearestDouble(n int64) int64 {
	// A number with another last digit was not padded. It must stay exact, because a client may ask
	// for the messages after x-1 in order to get x.
	mayBePadded := n%10 == 0
	// From 2^55 on, which is the year 2084, not every ID is a double, so rounding could change one.
	isSafeToRound := n < 1<<55
	if mayBePadded && isSafeToRound {
		return int64(float64(n))
	}
	return n
}

// parseDigits parses decimal digits without a sign or spaces. input is the whole text, for error
// messages.
func parseDigits(s, input string) (int64, error) {
	if s == "" || strings.Trim(s, "0123456789") != "" {
		return 0, fmt.Errorf("%.50q is no ID: want 1797964219429-7236 or 17979642194297236", input)
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("ID %.50q is above %d", input, int64(math.MaxInt64))
	}
	return n, nil
}
