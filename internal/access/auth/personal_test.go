package auth_test

import (
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

func TestSubscribeMarkersOpenNoPersonalKey(t *testing.T) {
	t.Parallel()
	const all = namespace.Everybody
	for _, markers := range []namespace.Markers{namespace.MarkersPrivate, namespace.MarkersUsers} {
		a := newAccess(true, namespace.Namespace{Prefix: "p:", Subscribe: all, Publish: all, History: all, Presence: all, Markers: markers})
		a.PersonalPrefix = "p:#"
		for _, action := range []auth.Action{auth.Subscribe, auth.History, auth.Presence, auth.Count} {
			for _, key := range []string{"p:#ann", "p:#ann,bob", "p:#"} {
				expectVerdict(t, a, auth.Request{Action: action, Key: key}, auth.NeedsToken)
				expectVerdict(t, a, auth.Request{Action: action, Key: key, User: "bob", Proof: message.IdentityProof}, auth.NeedsToken)
				expectVerdict(t, a, auth.Request{Action: action, Key: key, User: "bob", Proof: message.TokenProof}, auth.Allowed)
			}
			expectVerdict(t, a, auth.Request{Action: action, Key: "p:#ann", User: "ann"}, auth.Allowed)
		}
		expectVerdict(t, a, auth.Request{Action: auth.Publish, Key: "p:#ann", User: "bob"}, auth.Allowed)
	}
}
