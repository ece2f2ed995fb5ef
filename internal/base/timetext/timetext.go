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
	// comment matches the name of the zone that Java and JavaScript append, and Go's monotonic clock.
	comment = regexp.MustCompile(` ?(\[.*\]|\(.*\)|M=[-+ ][\d.]+)$`)
	// zoned matches a local time, and the sign and digits of its offset unless that is UTC. In a
	// query, a plus sign that is not percent-encoded arrives as a space.
	zoned = regexp.MustCompile(`^(.*?(?:\d:\d\d(?::\d\d)?|T\d{6})(?:[.,]\d+)?) ?` +
		`(?:Z|UTC|GMT|(?:UTC|GMT|[A-Z]{3,5} )?([-+ ])(\d\d):?(\d\d)?(?: [A-Z]{3,5}| [-+]\d+)?)$`)
)

// ParseTime parses a time with an offset, or a Unix time in seconds or milliseconds. It refuses a
// time without an offset, because the node's time zone need not be the sender's.
func ParseTime(text string) (time.Time, error) {
	s := comment.ReplaceAllString(strings.ToUpper(strings.TrimSpace(text)), "")
	if t, ok := parseUnix(s); ok {
		return t, nil
	}
	if m := zoned.FindStringSubmatch(s); m != nil {
		offset := cmp.Or(strings.TrimSpace(m[2]), "+") + cmp.Or(m[3], "00") + cmp.Or(m[4], "00")
		if t, ok := parseLocal(m[1], offset); ok {
			return t, nil
		}
	}
	// The command date and Java's Date print the zone before the year.
	if t, err := time.Parse("Mon Jan _2 15:04:05 UTC 2006", strings.Replace(s, "GMT", "UTC", 1)); err == nil {
		return t, nil
	}
	if _, ok := parseLocal(s, "+0000"); ok {
		return time.Time{}, fmt.Errorf("%.60q has no offset; add Z for UTC, or an offset such as +02:00", text)
	}
	return time.Time{}, fmt.Errorf("%.60q is not a time with an offset, such as 2030-01-31T09:00:00+02:00 (RFC 3339)", text)
}

// parseLocal parses a date and a time of day at an offset such as +0200.
func parseLocal(local, offset string) (time.Time, bool) {
	for _, date := range [...]string{"2006-01-02T", "2006-01-02 ", "20060102T", "Mon, 2 Jan 2006 ", "2 Jan 2006 ", "Mon Jan 2 2006 "} {
		for _, clock := range [...]string{"15:04:05", "15:04", "150405"} {
			if t, err := time.ParseInLocation(date+clock+" -0700", local+" "+offset, time.UTC); err == nil {
				return t, true
			}
		}
	}
	return time.Time{}, false
}

// parseUnix accepts the years 2001 to 2286, in which seconds, milliseconds and usual durations
// cannot be mistaken for each other.
func parseUnix(s string) (time.Time, bool) {
	n, ok := parseNumber(s)
	if n < 1e10 {
		n *= 1000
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
