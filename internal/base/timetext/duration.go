package timetext

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// MaxSeconds is the highest number of seconds that ParseSeconds accepts.
const MaxSeconds = math.MaxUint32

// The groups of these patterns are days, hours, minutes and seconds.
var (
	// isoDuration matches ISO 8601, without months and years, whose length varies.
	isoDuration = regexp.MustCompile(`^P(?:0Y)?(?:0M)?(?:(\d+)D)?(?:T(?:([\d.]+)H)?(?:([\d.]+)M)?(?:([\d.]+)S)?)?$`)
	// clockDuration matches what Python, Django, .NET and PostgreSQL print.
	clockDuration = regexp.MustCompile(`^(?:(\d+)(?:[. ]| days?,? ))?(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$`)
)

var (
	// spelledUnit matches a number and its unit, as in "30 minutes", with the separator after them.
	spelledUnit = regexp.MustCompile(`([\d.]+) ?(?:(d)(?:ays?)?|(h)(?:ours?|rs?)?|(ms)|(m)(?:inutes?|ins?)?|(s)(?:econds?|ecs?)?)(?:,? |$)`)
	// wholeWeeks matches a number of weeks, in ISO 8601 or in English.
	wholeWeeks = regexp.MustCompile(`^(?:P(\d{1,4})W|(\d{1,4}) ?w(?:eeks?)?)$`)
)

// ParseDuration parses a duration that names its units, such as 250ms, 1d12h, PT1H or 1:30:00. A
// day has 24 hours. ParseDuration reports whether the text is valid. A negative duration is
// invalid.
func ParseDuration(text string) (time.Duration, bool) {
	rest := withUnits(strings.TrimSpace(text))
	var total time.Duration
	if days, after, found := strings.Cut(rest, "d"); found {
		n, ok := parseNumber(days)
		if !ok || n > math.MaxUint16 {
			return 0, false
		}
		total, rest = time.Duration(math.Round(n*24*60*60*1000))*time.Millisecond, cmp.Or(after, "0")
	}
	parsed, err := time.ParseDuration(rest)
	if err != nil || parsed < 0 || total+parsed < total {
		return 0, false
	}
	return total + parsed, true
}

// withUnits rewrites a duration in another notation, such as ISO 8601, to the form 1d2h3m4s.
func withUnits(text string) string {
	if m := wholeWeeks.FindStringSubmatch(text); m != nil {
		weeks, _ := strconv.Atoi(m[1] + m[2]) // The pattern allows only digits.
		return strconv.Itoa(7*weeks) + "d"
	}
	groups := isoDuration.FindStringSubmatch(text)
	if groups == nil {
		groups = clockDuration.FindStringSubmatch(text)
	}
	if groups == nil {
		return spelledUnit.ReplaceAllString(text, "$1$2$3$4$5$6")
	}
	var b strings.Builder
	for i, number := range groups[1:] {
		if number != "" {
			b.WriteString(number)
			b.WriteByte("dhms"[i])
		}
	}
	return b.String()
}

// ParseSeconds is like ParseDuration, but also accepts a number of seconds. It rounds up to whole
// seconds, so that a short duration does not become 0, which often has a meaning of its own.
func ParseSeconds(text string) (time.Duration, bool) {
	seconds, ok := parseNumber(strings.TrimSpace(text))
	if !ok {
		var d time.Duration
		// The copy keeps the argument from escaping, so that a plain number needs no allocation.
		d, ok = ParseDuration(strings.Clone(text))
		seconds = d.Seconds()
	}
	if !ok || seconds > MaxSeconds {
		return 0, false
	}
	return time.Duration(math.Ceil(seconds)) * time.Second, true
}

// CheckNotTime returns an error if d, the duration with the given name, is so large that it must be
// a Unix time: 1.6 to 1.99 billion seconds, or the years 2020 to 2032. The range is fixed, so that
// a request that works today keeps working. It leaves out the usual numbers for "never", such as 50
// years, 1999999999 and 1<<31 - 1.
func CheckNotTime(name string, d time.Duration) error {
	if seconds := int64(d / time.Second); 1.6e9 <= seconds && seconds < 1.99e9 {
		return fmt.Errorf("%s counts seconds from now, but %d looks like a Unix time; subtract the current time", name, seconds)
	}
	return nil
}

// parseNumber parses a decimal number without a sign. It may have a fraction and an exponent.
func parseNumber(text string) (float64, bool) {
	if text == "" || text[0] < '0' || text[0] > '9' || strings.ContainsAny(text, "xX_") {
		return 0, false
	}
	n, err := strconv.ParseFloat(text, 64)
	return n, err == nil
}
