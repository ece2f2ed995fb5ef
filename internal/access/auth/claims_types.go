package auth

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"gopush/internal/access/jwtkey"
	"gopush/internal/base/timetext"
	"gopush/internal/message"
)

// The types in this file read the values of claims. Each accepts the forms that JWT libraries write
// in practice.

// A date is a time in whole seconds since 1970. In JSON it is a number, which may have a fraction,
// or a string with such a number or with a time that has an offset.
type date int64

func (d *date) UnmarshalJSON(value []byte) error {
	seconds, err := timetext.ParseUnixSeconds(timetext.FromJSON(value))
	if err != nil {
		return errors.New("not a date")
	}
	*d = date(seconds)
	return nil
}

// An issueDate is the claim iat. It is like a date, but never negative, and a number may also count
// milliseconds, microseconds or nanoseconds, because libraries do not check this claim.
type issueDate int64

func (d *issueDate) UnmarshalJSON(value []byte) error {
	if meant, unit := timetext.InSmallerUnit(value); unit != "" {
		*d = issueDate(meant)
		return nil
	}
	var seconds date
	err := seconds.UnmarshalJSON(value)
	*d = issueDate(max(seconds, 0))
	return err
}

func (d date) time() time.Time { return time.Unix(int64(d), 0) }

func (d date) String() string { return d.time().UTC().Format(time.RFC3339) }

// A stringList is a JSON array of strings. It may also be a JSON object whose values are the
// strings. PHP writes such an object for an array from which an element was removed, and Lua writes
// one for an empty array.
type stringList []string

func (l *stringList) UnmarshalJSON(value []byte) error {
	var elements []jwtkey.Text
	if value[0] == '{' {
		var object map[int]jwtkey.Text
		if err := json.Unmarshal(value, &object); err != nil {
			return err
		}
		elements = slices.Sorted(maps.Values(object))
	} else if err := json.Unmarshal(value, &elements); err != nil {
		return err
	}
	for _, element := range elements {
		*l = append(*l, string(element))
	}
	return nil
}

// An audience is a stringList, or a single string: RFC 7519, section 4.1.3.
type audience []string

func (a *audience) UnmarshalJSON(value []byte) error {
	if value[0] != '[' && value[0] != '{' {
		value = slices.Concat([]byte("["), value, []byte("]"))
	}
	return json.Unmarshal(value, (*stringList)(a))
}

// subscriptions is the claim subs. It maps each key that the server subscribes the client to, to
// the options of that subscription. It also accepts [], which PHP writes for an empty map.
type subscriptions map[string]json.RawMessage

func (s *subscriptions) UnmarshalJSON(value []byte) error {
	if string(message.CompactOptional(value)) == "[]" {
		return nil
	}
	return json.Unmarshal(value, (*map[string]json.RawMessage)(s))
}
