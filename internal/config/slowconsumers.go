package config

import (
	"errors"
	"slices"
	"strings"
)

// SlowConsumers is the policy for connections that read the messages of keys with Prefix too
// slowly. Its text form is PREFIX=POLICY.
type SlowConsumers struct {
	Prefix string // if empty, matches all keys that no other prefix matches
	Policy string // close, drop or latest
}

// slowPolicies lists the valid values of Policy.
var slowPolicies = [...]string{"close", "drop", "latest"}

var errSlowConsumers = errors.New("a policy is PREFIX=close, PREFIX=drop or PREFIX=latest, as ticker/=latest")

// String returns s in the form that UnmarshalText accepts.
func (s SlowConsumers) String() string { return s.Prefix + "=" + s.Policy }

// MarshalText implements encoding.TextMarshaler.
func (s SlowConsumers) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. The prefix may contain "=".
func (s *SlowConsumers) UnmarshalText(text []byte) error {
	at := strings.LastIndexByte(string(text), '=')
	if at < 0 || !slices.Contains(slowPolicies[:], string(text[at+1:])) {
		return errSlowConsumers
	}
	*s = SlowConsumers{Prefix: string(text[:at]), Policy: string(text[at+1:])}
	return nil
}
