// Package timetext parses times and durations in the forms that people write and that common
// languages print. It refuses every form whose meaning it would have to guess.
package timetext

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

var (
	// comment matches the name of the zone that several languages append, and Go's monotonic clock.
	comment = regexp.MustCompile(` ?(\[.*\]|\(.*\)| [A-Z]+/[A-Z_/-]+|M=[-+ ][\d.]+)$`)
	// zoned matches a local time, and the sign and digits of its offset unless that is UTC. In a
	// query, a plus sign that is not percent-encoded arrives as a space.
	zoned = regexp.MustCompile(`^(.*?(?:\d:\d\d(?::\d\d)?|T\d{6})(?:[.,]\d+)?(?: [AP]M)?) ?` +
		`(?:Z|UTC|GMT|(?:UTC|GMT|[A-Z]{3,5} )?([-+ ])(\d\d):?(\d\d)?(?::00)?(?: [A-Z]{3,5}| [-+]\d+)?)$`)
	// yearLast matches the forms of the command date, Java's Date and Git, in which the year
	// follows the time of day. Its groups are the day, the time of day, the year, and what follows
	// the year.
	yearLast = regexp.MustCompile(`^([A-Z]{3} [A-Z]{3} +\d\d?) (\d\d:.*?) (\d{4})( .*)?$`)
)

// ParseTime parses a time with an offset, or a Unix time in seconds or a smaller unit. It refuses a
// time without an offset, because the node's time zone need not be the sender's.
func ParseTime(text string) (time.Time, error) {
	s := comment.ReplaceAllString(strings.ToUpper(strings.TrimSpace(text)), "")
	if t, ok := parseUnix(s); ok {
		return t, nil
	}
	s = yearLast.ReplaceAllString(s, "$1 $3 $2$4")
	if m := zoned.FindStringSubmatch(s); m != nil {
		offset := cmp.Or(strings.TrimSpace(m[2]), "+") + cmp.Or(m[3], "00") + cmp.Or(m[4], "00")
		if t, ok := parseLocal(m[1], offset); ok {
			return t, nil
		}
	}
	if _, ok := parseLocal(s, "+0000"); ok {
		return time.Time{}, fmt.Errorf("%.60q has no offset; add Z for UTC, or an offset such as +02:00", text)
	}
	return time.Time{}, fmt.Errorf("%.60q is not a time with an offset, such as 2030-01-31T09:00:00+02:00 (RFC 3339)", text)
}

var dateLayouts = []string{
	"2006-01-02T", "2006-01-02 ", "2006/01/02 ", "20060102T",
	"Mon, 2 Jan 2006 ", "2 Jan 2006 ", "Mon Jan 2 2006 ", "Monday, 2-Jan-2006 ",
}

// parseLocal parses a date and a time of day at an offset such as +0200.
func parseLocal(local, offset string) (time.Time, bool) {
	for _, date := range dateLayouts {
		for _, clock := range [...]string{"15:04:05", "15:04", "3:04:05 PM", "3:04 PM", "150405"} {
			if t, err := time.ParseInLocation(date+clock+" -0700", local+" "+offset, time.UTC); err == nil {
				return t, true
			}
		}
	}
	return time.Time{}, false
}

// parseUnix parses a Unix time in any unit from seconds to nanoseconds. It accepts only the years
// 2001 to 2286. In that range, the size of the number shows its unit, and a usual duration cannot
// be mistaken for a time.
func parseUnix(s string) (time.Time, bool) {
	n, ok := parseNumber(s)
	switch {
	case n < 1e10:
		n *= 1000
	case n >= 1e18:
		n /= 1e6
	case n >= 1e15:
		n /= 1000
	}
	if !ok || n < 1e12 || n >= 1e13 {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(math.Round(n))).UTC(), true
}

// FromJSON returns the content of a JSON string, or the text of any other JSON value.
func FromJSON(value []byte) string {
	if len(value) > 0 && value[0] == '"' {
		var text string
		if json.Unmarshal(value, &text) == nil {
			return text
		}
	}
	return string(value)
}
