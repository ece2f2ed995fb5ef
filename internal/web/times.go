package web

import (
	"strings"
	"time"

	"gopush/internal/base/timetext"
)

// timeText is a time or a duration in a JSON body, as a string or a number. It is parsed after the
// body has been decoded, in the same way as a parameter of a query.
type timeText string

// UnmarshalJSON implements json.Unmarshaler.
func (t *timeText) UnmarshalJSON(value []byte) error {
	*t = timeText(timetext.FromJSON(value))
	return nil
}

// parseSeconds parses the duration with the given name. The function "refuse" makes the error.
func parseSeconds(name, text string, refuse func(string, ...any) *Error) (time.Duration, error) {
	d, ok := timetext.ParseSeconds(text)
	if !ok {
		// The copy keeps text from escaping, so that a valid value needs no allocation.
		return 0, refuse("%s is a number of seconds from 0 to 4294967295, or a duration such as 90s or 2h, but not %.40q", name, strings.Clone(text))
	}
	if err := timetext.CheckNotTime(name, d); err != nil {
		return 0, refuse("%v", err)
	}
	return d, nil
}

// parseExpire parses the query parameter "expire".
func parseExpire(text string) (time.Duration, error) {
	return parseSeconds("expire", text, BadParameter)
}
