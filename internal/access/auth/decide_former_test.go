package auth

import (
	"regexp"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/testkit/testenv"
)

// formerDecide decides a request. It does not block or allocate.
func (a *Access) formerDecide(q Query) Verdict {
	policy := a.Namespaces.For(q.Key)
	if q.Action == Count {
		q.Action = Presence
		if policy.Presence.Class == namespace.Unset {
			q.Action = Subscribe
		}
	}
	permission, hasMarkers := a.permissionFor(q)
	switch {
	case permission.Class == namespace.Nobody, a.IsSealed(q.Key), !a.matchesPattern(q.Key, policy), !q.meetsSubscriberClass(permission.Class):
		return Denied
	case q.Proof != message.TokenProof && a.isHiddenByApp(q, permission), a.RequiresTokens && q.Proof == message.NoProof && !q.IsConnected:
		return NeedsToken
	}
	marker := unmarked
	switch owner, isPersonal := a.personalOwner(q.Key); {
	case policy.Markers != namespace.MarkersDefault:
		if isPersonal && (owner != q.User || owner == "") && q.Action != Publish && q.Proof != message.TokenProof {
			return NeedsToken
		}
		if verdict, isformerDecided := decideByMarkers(q, policy.Markers); isformerDecided {
			return verdict
		}
	// With a separator, "$inbox:a#7" has the policy of "inbox:", but its marker "$" still applies.
	case policy.IsPersonal && !strings.HasPrefix(q.Key, policy.PersonalFrom.Prefix) && !a.IgnoreMarkers:
		marker = excluded
	case isPersonal && owner == q.User && owner != "":
		marker = listed
	case isPersonal: // The rest of the key is one user ID, even if it contains "," or "#".
		marker = excluded
	case hasMarkers:
		marker = markerOf(q.Key, permission.Prefix, q.User)
	}
	switch {
	case marker == excluded && q.Proof != message.TokenProof, permission.Class == namespace.Token && !q.holdsKey():
		return NeedsToken
	case permission.Class == namespace.Users && q.User == "" && marker != excluded:
		return Denied
	// The publish hook checks the content of messages, so no credential replaces it.
	case permission.Class == namespace.Backend && (q.Action == Publish || marker != listed && q.Proof < message.BackendProof):
		return AskBackend
	}
	return Allowed
}

// decideByMarkers decides q in a namespace whose markers affect only the right to subscribe. If
// isDecided is false, the class of the right decides.
func decideByMarkers(q Query, markers namespace.Markers) (verdict Verdict, isDecided bool) {
	switch {
	case q.Action != Subscribe:
		return Denied, false
	case q.Proof == message.TokenProof:
		return Allowed, true
	case strings.HasPrefix(q.Key, privateMarker):
		return NeedsToken, true
	case markers != namespace.MarkersUsers:
		return Denied, false
	}
	marker := usersMarkerOf(q.Key, q.User)
	if marker == listed {
		return Allowed, true
	}
	return NeedsToken, marker == excluded
}

// markerOf returns what the markers of key mean for user. The parameter "prefix" is the prefix that
// grants the right in question.
func markerOf(key, prefix, user string) marker {
	if strings.HasPrefix(key, privateMarker) && !strings.HasPrefix(prefix, privateMarker) {
		return excluded
	}
	return usersMarkerOf(key, user)
}

func (a *Access) formerMayResume(q Query, isRequested bool, override *bool) bool {
	switch mode := a.Namespaces.For(q.Key).Resume; {
	case mode == namespace.ResumeDefault, override == nil && mode == namespace.ResumeAlways, override != nil && *override:
		return true
	case !isRequested, q.Proof == message.BackendProof:
		return false
	case mode == namespace.ResumeRequested:
		return true
	}
	q.Action, q.IsSubscribed = History, true
	return a.formerDecide(q) == Allowed
}

// sampleApps owns all keys of the namespace: 1 as public channels, 2 as private ones, and 3 as
// public ones whose namespace lies within the app.
type sampleApps int

func (s sampleApps) OwnsKey(key string) (isOwned, isPrivate bool) {
	return s != 0 && (s == 3 || !strings.HasSuffix(key, ":")), s == 2
}
func (sampleApps) UserOfKey(string) string { return "" }

// digits splits a number into choices.
type digits int

func (d *digits) next(base int) int {
	n := int(*d) % base
	*d /= digits(base)
	return n
}
func (d *digits) flag() bool { return d.next(2) == 1 }

func TestDecideAgreesWithItsFormerVersion(t *testing.T) {
	testenv.Slow(t)
	var queries []Query
	for _, key := range []string{"n:a", "$n:a", "n:#ann", "$n:#ann", "n:#", "n:a#bob,ann", "n:!", "n:sealed", "other:a"} {
		for d := range digits(5 * 3 * 4 * 8) {
			queries = append(queries, Query{
				Action(d.next(5)), key, []string{"", "ann", "eve"}[d.next(3)], message.Proof(d.next(4)), d.flag(), d.flag(), d.flag(),
			})
		}
	}

	count, pattern := 0, regexp.MustCompile(`^[^!]*$`)
	for d := range digits(8 * 3 * 3 * 4 * 4 * 16) {
		class, markers, layout, owners := namespace.Class(d.next(8)), namespace.Markers(d.next(3)), d.next(3), d.next(4)
		n := namespace.Namespace{
			Prefix: []string{"n:", "n:", "$n:"}[layout], Subscribe: class, Publish: class, History: class, Presence: class,
			Markers: markers, IsPersonal: new(owners == 1), RequiresOwner: new(owners == 2),
		}
		a := &Access{
			Namespaces: namespace.New(namespace.Defaults{Separator: []string{"", ":", ""}[layout]}, n, namespace.Namespace{Prefix: "n:!", KeyPattern: pattern}),
			Apps:       sampleApps(d.next(4)), Sealed: "n:sealed", PersonalPrefix: []string{3: "n:#"}[owners],
			OpenByDefault: d.flag(), IgnoreMarkers: d.flag(), HasUsers: d.flag(), RequiresTokens: d.flag(),
		}
		for _, q := range queries {
			count++
			if got, want := a.Decide(q), a.formerDecide(q); got != want {
				t.Fatalf("with %+v and %+v, Decide(%+v) = %d, want %d", a, n, q, got, want)
			}
		}
	}
	t.Log(count, "combinations")

	for d := range digits(8 * 4 * 2 * 3) {
		n := namespace.Namespace{Prefix: "n:", History: namespace.Class(d.next(8)), Resume: namespace.Resume(d.next(4))}
		a, isRequested, override := &Access{Namespaces: namespace.New(namespace.Defaults{}, n)}, d.flag(), []*bool{nil, new(true), new(false)}[d.next(3)]
		for _, q := range queries {
			if a.MayResume(q, isRequested, override) != a.formerMayResume(q, isRequested, override) {
				t.Fatalf("with %+v, MayResume(%+v, %t, %v) has changed", n, q, isRequested, override)
			}
		}
	}
}
