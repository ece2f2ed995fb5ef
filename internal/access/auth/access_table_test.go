package auth_test

import (
	"fmt"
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
	expect(t, "ab", a.RightsOf("ab", false), auth.Rights{`users (from "a")`, "nobody", "off", "token"})
	expect(t, "rs", a.RightsOf("rs", false), auth.Rights{"token", "nobody", "token", "off"})
	expect(t, "rs with rules", a.RightsOf("rs", true), auth.Rights{"token", `users (from "r")`, "token", "off"})
}

func opening(prefix, readers string) []auth.Opening {
	return []auth.Opening{{Prefix: prefix, Readers: readers}}
}

func TestOpeningsNameTheWidestGroupThatGainsAccess(t *testing.T) {
	t.Parallel()
	const nobody, users, all = namespace.Nobody, namespace.Users, namespace.Everybody
	type ns = namespace.Namespace
	withHook := opening("k", "every client, if the subscribe hook agrees")
	for i, tt := range []struct {
		before, after ns
		want          []auth.Opening
	}{
		{ns{Subscribe: all}, ns{Subscribe: users}, nil},
		{ns{}, ns{Subscribe: users}, opening("k", "every user")},
		{ns{}, ns{Subscribe: all, History: nobody}, nil},
		{ns{}, ns{Subscribe: all, History: nobody, Resume: namespace.ResumeAlways}, opening("k", "every client")},
		{ns{}, ns{Subscribe: all, History: nobody, Resume: namespace.ResumeHistory}, nil},
		{ns{}, ns{Subscribe: all, History: namespace.Subscribers, Resume: namespace.ResumeHistory}, opening("k", "every client")},
		{ns{}, ns{Subscribe: namespace.Backend}, append(withHook, opening("k", "the users that a key names after #")...)},
		{ns{Subscribe: namespace.Backend}, ns{Subscribe: all}, opening("k", "every client")},
		{ns{}, ns{Subscribe: namespace.Backend, History: users, Resume: namespace.ResumeAlways}, append(withHook, opening("k", "every user")...)},
		{ns{Subscribe: nobody}, ns{}, opening("k", "clients with a token for the key")},
		{ns{Subscribe: users}, ns{Subscribe: users, Markers: namespace.MarkersPrivate}, opening("k", "other users than those that a key names after #")},
	} {
		tt.before.Prefix, tt.after.Prefix = "k", "k"
		expect(t, fmt.Sprint("the openings of case ", i), newAccess(false, tt.after).Openings(newAccess(false, tt.before)), tt.want)
	}

	before := newAccess(false, ns{Subscribe: users, KeyPattern: regexp.MustCompile(`^[^#]*$`)}, ns{Prefix: "k"})
	after := *before
	after.IgnoreMarkers = true
	expect(t, "the marker $", after.Openings(before), opening("", "clients without a token, in keys that begin with $"))

	// The key "$k" does not belong to the prefix "k", but it does belong to the empty prefix.
	before = newAccess(false, ns{Prefix: "k", Subscribe: nobody}, ns{Prefix: "$", Subscribe: nobody})
	expect(t, "the prefix $", newAccess(false, ns{Prefix: "k", Subscribe: nobody}, ns{Prefix: "$", Subscribe: users}).Openings(before),
		append(opening("", "clients without a token, in keys that begin with $"), opening("$", "every user")...))

	before = &auth.Access{Namespaces: namespace.New(namespace.Defaults{Separator: ":"}, ns{Subscribe: users})}
	expect(t, "the separator", newAccess(false, ns{Subscribe: users}).Openings(before), opening("", "every user, in keys whose namespace does not exist"))

	for resume, want := range map[namespace.Resume][]auth.Opening{namespace.ResumeDefault: opening("#", "the user whose personal key it is"), namespace.ResumeRequested: nil} {
		before = newAccess(false, ns{Subscribe: nobody, Resume: resume})
		after = *before
		after.PersonalPrefix = "#"
		expect(t, "personal keys", after.Openings(before), want)
	}

	// The server subscribes a user only on some protocols, so the user gains access on the others.
	before = newAccess(false, ns{Prefix: "#", Subscribe: namespace.Token})
	after = *newAccess(false, ns{Prefix: "#", Subscribe: users})
	before.PersonalPrefix, after.PersonalPrefix = "#", "#"
	expect(t, "a personal key that needed a token", after.Openings(before), opening("#", "the user whose personal key it is"))
}

func TestClosedPrefixesAreFound(t *testing.T) {
	t.Parallel()
	live := namespace.Namespace{Prefix: "live", Subscribe: namespace.Everybody, History: namespace.Nobody, Resume: namespace.ResumeHistory}
	stored := namespace.Namespace{Prefix: "log", History: namespace.Everybody}
	expect(t, "closed prefixes", newAccess(false, live, stored).ClosedPrefixes("l"), []string{"l", "live"})
}
