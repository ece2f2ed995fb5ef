package config

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"time"

	"gopush/internal/base/timetext"
)

// Duration is a span of time. Its text form is that of time.Duration, optionally preceded by a
// number of 24-hour days with the unit d: "7d", "1d12h", "1m30s", "250ms".
type Duration time.Duration

var errDuration = errors.New("a duration is a number with a unit, as 250ms, 5s, 10m, 12h or 7d")

const day = 24 * time.Hour

// String returns d in the form that UnmarshalText accepts, without trailing units that are zero.
func (d Duration) String() string {
	rest := time.Duration(d)
	days := ""
	if n := rest / day; n > 0 {
		days = strconv.FormatInt(int64(n), 10) + "d"
		rest %= day
		if rest == 0 {
			return days
		}
	}
	text := rest.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return days + text
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. A negative duration is an error.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, ok := timetext.ParseDuration(string(text))
	if !ok {
		return errDuration
	}
	*d = Duration(parsed)
	return nil
}

// AutoDuration is a Duration whose default depends on more than the setting. The zero value has the
// text form "auto".
type AutoDuration Duration

// Or returns d, or the given duration if d is auto.
func (d AutoDuration) Or(auto time.Duration) time.Duration { return cmp.Or(time.Duration(d), auto) }

// String returns d in the form that UnmarshalText accepts.
func (d AutoDuration) String() string {
	if d == 0 {
		return "auto"
	}
	return Duration(d).String()
}

// MarshalText implements encoding.TextMarshaler.
func (d AutoDuration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. A duration of 0 is an error.
func (d *AutoDuration) UnmarshalText(text []byte) error {
	if string(text) == "auto" {
		*d = 0
		return nil
	}
	if err := (*Duration)(d).UnmarshalText(text); err != nil {
		return err
	}
	if *d == 0 {
		return errors.New("must be auto, or more than 0s")
	}
	return nil
}

// MessageLifetime returns how long a message outside of inboxes is stored by default.
func (c *Config) MessageLifetime() time.Duration { return c.DefaultExpire.Or(7 * day) }

// RevocationLifetime returns how long a revocation lasts at least.
func (c *Config) RevocationLifetime() time.Duration { return c.RevocationsKeep.Or(30 * day) }
