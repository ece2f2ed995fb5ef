package auth_test

import (
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

func TestInheritedPermissionRevealsNothingToClientsThatMayNotSubscribe(t *testing.T) {
	t.Parallel()
	const users = namespace.Users
	a := newAccess(false,
		namespace.Namespace{Prefix: "chat:", Subscribe: users, History: users, Presence: users},
		namespace.Namespace{Prefix: "chat:private:", Subscribe: namespace.Token},
		namespace.Namespace{Prefix: "chat:private:typing:"},
		namespace.Namespace{Prefix: "chat:closed:", Subscribe: namespace.Nobody},
		namespace.Namespace{Prefix: "chat:hook:", Subscribe: namespace.Backend},
		namespace.Namespace{Prefix: "chat:open:", Subscribe: namespace.Everybody},
		namespace.Namespace{Prefix: "chat:archive:", Subscribe: namespace.Nobody, History: users, Presence: users})
	for _, tt := range []struct {
		query auth.Query
		want  auth.Verdict
	}{
		{auth.Query{Key: "chat:1", User: "ada"}, auth.Allowed},
		{auth.Query{Key: "chat:private:1", User: "ada"}, auth.NeedsToken},
		{auth.Query{Key: "chat:private:typing:1", User: "ada"}, auth.NeedsToken},
		{auth.Query{Key: "chat:private:1", User: "ada", Proof: message.TokenProof}, auth.Allowed},
		{auth.Query{Key: "chat:private:1", Proof: message.TokenProof}, auth.Denied},
		{auth.Query{Key: "chat:closed:1", User: "ada"}, auth.Denied},
		{auth.Query{Key: "chat:closed:1", User: "ada", IsSubscribed: true}, auth.Allowed},
		{auth.Query{Key: "chat:hook:1", User: "ada"}, auth.AskBackend},
		{auth.Query{Key: "chat:open:1"}, auth.Denied},
		{auth.Query{Key: "chat:archive:1", User: "ada"}, auth.Allowed},
	} {
		for _, tt.query.Action = range []auth.Action{auth.History, auth.Presence, auth.Count} {
			expectVerdict(t, a, tt.query, tt.want)
		}
	}
}

// A rule always has a class for the history, so only one that differs is the operator's choice.
func TestOnlyAChosenHistoryLimitsResuming(t *testing.T) {
	t.Parallel()
	const users = namespace.Users
	for _, tt := range []struct {
		isRule  bool
		history namespace.Class
		user    string
		want    bool
	}{
		{false, namespace.Unset, "", true},
		{false, users, "", false},
		{false, users, "ada", true},
		{true, users, "", true},
		{true, namespace.Nobody, "ada", false},
	} {
		a := newAccess(false, namespace.Namespace{Prefix: "chat:", Subscribe: users, History: tt.history, IsRule: tt.isRule})
		q := auth.Query{Key: "chat:1", User: tt.user, WithRules: true, IsConnected: true}
		if got := a.MayResume(q, true, nil); got != tt.want {
			t.Errorf("with %+v, MayResume = %v", tt, got)
		}
	}
}
