package timetext

import (
	"encoding/json"
	"math"
	"reflect"
	"strconv"
)

// Unix is a time in whole seconds since 1970, for formats that prescribe this unit.
type Unix int64

// maxUnix is the end of the year 9999. Later times are reduced to it, so that they cannot overflow.
const maxUnix = 253402300799

// ParseUnixSeconds is like ParseTime, but interprets every number as seconds. It drops a fraction.
func ParseUnixSeconds(text string) (Unix, error) {
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(seconds) {
		return Unix(min(max(seconds, -1), maxUnix)), nil
	}
	t, err := ParseTime(text)
	if err != nil {
		return 0, err
	}
	return Unix(t.Unix()), nil
}

// UnmarshalJSON accepts a number, a string for ParseUnixSeconds, or null, which changes nothing.
func (u *Unix) UnmarshalJSON(value []byte) error {
	if string(value) == "null" {
		return nil
	}
	parsed, err := ParseUnixSeconds(FromJSON(value))
	if err != nil {
		// The decoder adds the name of the field to an error of this type.
		return &json.UnmarshalTypeError{Value: "value that is not a time", Type: reflect.TypeFor[int64]()}
	}
	*u = parsed
	return nil
}
