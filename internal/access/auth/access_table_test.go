package auth_test

import (
	"regexp"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/namespace"
)

func TestRightsSayWhereTheyAreInheritedFrom(t *testing.T) {
	t.Parallel()
	a := newAccess(false,
		namespace.Namespace{Prefix: "a", Subscribe: namespace.Users, Publish: namespace.Nobody, KeepsPresence: new(true)},
		namespace.Namespace{Prefix: "ab", Presence: namespace.Token, HidesHistory: new(true)},
		namespace.Namespace{Prefix: "r", Publish: namespace.Users, IsRule: true},
	)
	expect(t, "ab", a.RightsOf("ab", false), `[users (from "a") nobody off token]`)
	expect(t, "rs", a.RightsOf("rs", false), `[token nobody token off]`)
	expect(t, "rs with rules", a.RightsOf("rs", true), `[token users (from "r") token off]`)
}

func TestOpeningsNameTheWidestGroupThatGainsAccess(t *testing.T) {
	t.Parallel()
	const nobody, users, all = namespace.Nobody, namespace.Users, namespace.Everybody
	type ns = namespace.Namespace
	for _, tt := range []struct {
		before, after ns
		want          string
	}{
		{ns{Subscribe: all}, ns{Subscribe: users}, "[]"},
		{ns{}, ns{Subscribe: users}, "[{k every user}]"},
		{ns{}, ns{Subscribe: all, History: nobody}, "[]"},
		{ns{}, ns{Subscribe: all, History: nobody, Resume: namespace.ResumeAlways}, "[{k every client}]"},
		{ns{}, ns{Subscribe: all, History: nobody, Resume: namespace.ResumeHistory}, "[]"},
		{ns{Subscribe: nobody}, ns{}, "[{k clients with a token for the key}]"},
		{ns{Subscribe: users}, ns{Subscribe: users, Markers: namespace.MarkersPrivate}, "[{k other users than those that a key names after #}]"},
	} {
		tt.before.Prefix, tt.after.Prefix = "k", "k"
		expect(t, tt.want, newAccess(false, tt.after).Openings(newAccess(false, tt.before)), tt.want)
	}

	before := newAccess(false, ns{Subscribe: users, KeyPattern: regexp.MustCompile(`^[^#]*$`)}, ns{Prefix: "k"})
	after := *before
	after.IgnoreMarkers = true
	expect(t, "the marker $", after.Openings(before), "[{ clients without a token, in keys that begin with $}]")

	before = &auth.Access{Namespaces: namespace.New(namespace.Defaults{Separator: ":"}, ns{Subscribe: users})}
	expect(t, "the separator", newAccess(false, ns{Subscribe: users}).Openings(before), "[{ every user, in keys whose namespace does not exist}]")

	for resume, want := range map[namespace.Resume]string{namespace.ResumeDefault: "[{# the user whose personal key it is}]", namespace.ResumeRequested: "[]"} {
		before = newAccess(false, ns{Subscribe: nobody, Resume: resume})
		after = *before
		after.PersonalPrefix = "#"
		expect(t, "personal keys", after.Openings(before), want)
	}
}

func TestClosedPrefixesAreFound(t *testing.T) {
	t.Parallel()
	live := namespace.Namespace{Prefix: "live", Subscribe: namespace.Everybody, History: namespace.Nobody, Resume: namespace.ResumeHistory}
	stored := namespace.Namespace{Prefix: "log", History: namespace.Everybody}
	expect(t, "closed prefixes", newAccess(false, live, stored).ClosedPrefixes("l"), "[l live]")
}
