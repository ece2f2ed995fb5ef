package auth_test

import (
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

func newAccess(isOpen bool, namespaces ...namespace.Namespace) *auth.Access {
	return &auth.Access{Namespaces: namespace.New(namespace.Defaults{}, namespaces...), OpenByDefault: isOpen, HasUsers: true}
}

func expectVerdict(t *testing.T, a *auth.Access, r auth.Query, want auth.Verdict) {
	t.Helper()
	if got := a.Decide(r); got != want {
		t.Errorf("Decide(%+v) = %d, want %d", r, got, want)
	}
}

func TestTheLongestPrefixDecides(t *testing.T) {
	t.Parallel()
	a := newAccess(false,
		namespace.Namespace{Prefix: "chat/", Subscribe: namespace.Users},
		namespace.Namespace{Prefix: "chat/news", Subscribe: namespace.Everybody},
		namespace.Namespace{Prefix: "c", Subscribe: namespace.Nobody})
	for key, want := range map[string]namespace.Class{
		"chat/1": namespace.Users, "chat/": namespace.Users, "chat/new": namespace.Users,
		"chat/news": namespace.Everybody, "chat": namespace.Nobody, "other": namespace.Token,
	} {
		if got := a.Class(auth.Query{Key: key}); got != want {
			t.Errorf("Class(%q) = %v, want %v", key, got, want)
		}
	}
}

func TestDefaultRules(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		isOpen, centrifuge bool
		key                string
		want               auth.Verdict
	}{
		{true, true, "news", auth.Allowed},
		{true, true, "a$", auth.Allowed},
		{true, true, "$news", auth.NeedsToken},
		{true, true, "news#1", auth.NeedsToken},
		{true, false, "$news#1", auth.Allowed},
		{false, true, "news", auth.NeedsToken},
		{false, false, "news", auth.NeedsToken},
	} {
		for action, want := range []auth.Verdict{auth.Subscribe: tt.want, auth.History: tt.want, auth.Publish: auth.Denied, auth.Presence: auth.Denied} {
			expectVerdict(t, newAccess(tt.isOpen), auth.Query{Action: auth.Action(action), Key: tt.key, WithRules: tt.centrifuge}, want)
		}
	}
}

// The defaults apply only to keys that no rule matches, and to the clients of other protocols.
func TestDefaultsAreForKeysWithoutARule(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]auth.Verdict{"": auth.Denied, "$": auth.Denied, "$a": auth.Denied, "$b": auth.NeedsToken} {
		a := newAccess(true, namespace.Namespace{Prefix: prefix, Subscribe: namespace.Nobody, IsRule: true})
		expectVerdict(t, a, auth.Query{Key: "$a", WithRules: true}, want)
		expectVerdict(t, a, auth.Query{Key: "$a"}, auth.Allowed)
	}
}

func TestClientClassMembership(t *testing.T) {
	t.Parallel()
	clients := []auth.Query{
		{},
		{Proof: message.TokenProof},
		{User: "42", Proof: message.IdentityProof},
		{User: "42", Proof: message.TokenProof},
		{Proof: message.BackendProof},
	}
	const no, token, ask, yes = auth.Denied, auth.NeedsToken, auth.AskBackend, auth.Allowed
	for class, want := range map[namespace.Class][]auth.Verdict{
		namespace.Nobody: {no, no, no, no, no}, namespace.Token: {token, yes, token, yes, token}, namespace.Users: {no, no, yes, yes, no},
		namespace.Everybody: {yes, yes, yes, yes, yes}, namespace.Backend: {ask, yes, ask, yes, yes},
	} {
		a := newAccess(true, namespace.Namespace{Subscribe: class, Publish: namespace.Backend})
		a.Sealed = "sealed"
		for i, r := range clients {
			r.Key = "k"
			expectVerdict(t, a, r, want[i])
			r.Action = auth.Publish
			expectVerdict(t, a, r, ask)
			r.Action, r.Key = auth.Subscribe, "sealed"
			expectVerdict(t, a, r, no)
		}
	}
}

func TestMarkersReserveKeys(t *testing.T) {
	t.Parallel()
	namespaces := []namespace.Namespace{
		{Subscribe: namespace.Users, Publish: namespace.Everybody, History: namespace.Nobody},
		{Prefix: "$open", Subscribe: namespace.Users, Publish: namespace.Everybody},
	}
	a, ignoring := newAccess(true, namespaces...), newAccess(true, namespaces...)
	ignoring.IgnoreMarkers = true
	for _, tt := range []struct {
		key, user string
		reserved  bool
	}{
		{"room", "17", false},
		{"$room", "17", true},
		{"$room#17", "17", true},
		{"$open", "17", false},
		{"$open#18", "17", true},
		{"inbox#17", "17", false},
		{"#17", "17", false},
		{"inbox#17,18", "18", false},
		{"inbox#17,18", "1", true},
		{"inbox#17,18", "17,18", true},
		{"inbox#17#18", "17", true},
		{"inbox#17,", "", true},
	} {
		want := auth.Allowed
		if tt.reserved {
			want = auth.NeedsToken
		}
		expectVerdict(t, a, auth.Query{Key: tt.key, User: tt.user}, want)
		expectVerdict(t, a, auth.Query{Action: auth.Publish, Key: tt.key, User: tt.user}, want)
		expectVerdict(t, a, auth.Query{Key: tt.key, User: tt.user, Proof: message.TokenProof}, auth.Allowed)
		expectVerdict(t, a, auth.Query{Action: auth.History, Key: tt.key, Proof: message.TokenProof}, auth.Denied)
		expectVerdict(t, ignoring, auth.Query{Action: auth.Publish, Key: tt.key, User: tt.user}, auth.Allowed)
	}
}

func TestOpenNodeReservesKeysOnlyAgainstClientsOfAnUnexpectedProxy(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		isLocalOnly, isForwarded, isAllowed bool
	}{{true, true, false}, {true, false, true}, {false, true, true}} {
		a := newAccess(true)
		a.IsLocalOnly = tt.isLocalOnly
		got := a.Decide(auth.Query{Action: auth.Subscribe, Key: "inbox:#bob", User: "ada", IsForwarded: tt.isForwarded})
		if (got == auth.Allowed) != tt.isAllowed {
			t.Errorf("with %+v, the verdict is %d", tt, got)
		}
	}
}

// With auth = token, a subscriber that the hook has admitted reads the history as if it had a
// token. The marker "#" does not restrict that default.
func TestMarkersDoNotRestrictTheDefaultClassToken(t *testing.T) {
	t.Parallel()
	q := auth.Query{Action: auth.History, Key: "room#bob", User: "ann", Proof: message.BackendProof, WithRules: true, IsSubscribed: true}
	expectVerdict(t, newAccess(false), q, auth.Allowed)
	expectVerdict(t, newAccess(true), q, auth.NeedsToken)
}
