package grant_test

import (
	"errors"
	"testing"

	"gopush/internal/message"
	"gopush/internal/message/grant"
)

func credential(kind message.CredentialKind, user string, keys ...string) message.Credential {
	bearer := &message.Bearer{Identity: message.Identity{User: user}, Keys: keys}
	return message.Credential{Kind: kind, Hash: [32]byte{7: 42}, Bearer: bearer}
}

func TestGrantGivesOnlyTheRightsThatWereRequested(t *testing.T) {
	t.Parallel()
	var none *grant.Removals
	none.Add(grant.Removal{Key: "k", AllUsers: true})
	g, err := none.Grant(grant.NewRequest(message.Credential{}, "k", grant.Subscribe, 1))
	if err != nil {
		t.Fatal(err)
	}

	for need, want := range map[grant.Rights]error{grant.Subscribe: nil, grant.Subscribe | grant.Publish: message.ErrToken} {
		if err := g.Check(need); !errors.Is(err, want) {
			t.Errorf("Check(%b) = %v, want %v", need, err, want)
		}
	}
	if err := (grant.Grant{}).Check(0); !errors.Is(err, message.ErrToken) {
		t.Errorf("Check() of the zero Grant = %v, want ErrToken", err)
	}
	if err := grant.ForBackend("k").Check(grant.Publish | grant.History); err != nil {
		t.Errorf("Check() for a backend = %v, want nil", err)
	}
}

func TestUseReturnsNothingIfAccessEndsMeanwhile(t *testing.T) {
	t.Parallel()
	removals := new(grant.Removals)
	g := grant.OnBehalfOf("ada", "k", removals)
	got, err := grant.Use(g, grant.History, func(string) (string, error) {
		removals.Add(grant.Removal{Key: "k", User: "ada"})
		return "secret", nil
	})
	if got != "" || !errors.Is(err, grant.ErrRemoved) {
		t.Errorf("Use() = %q, %v, want ErrRemoved", got, err)
	}
}

func TestRemovalAffectsOnlyTheClientsThatItNames(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		removal             grant.Removal
		identified, byToken bool // whether it affects a connection token, and a token for the key
	}{
		{grant.Removal{Key: "k", User: "ada"}, true, true},
		{grant.Removal{User: "ada"}, true, true},
		{grant.Removal{Key: "k", AllUsers: true}, true, true},
		{grant.Removal{Key: "k", Token: 42}, false, true},
		{grant.Removal{Key: "k", AllTokens: true}, false, true},
		{grant.Removal{AllTokens: true}, false, true},
		{grant.Removal{Key: "k", User: "bob"}, false, false},
		{grant.Removal{Key: "k", Token: 43}, false, false},
		{grant.Removal{Key: "other", AllUsers: true}, false, false},
	} {
		removals := new(grant.Removals)
		before := removals.Stamp()
		removals.Add(c.removal)
		after := removals.Stamp()
		removals.Add(grant.Removal{User: "eve"})

		for kind, want := range map[message.CredentialKind]bool{message.ConnectionToken: c.identified, message.KeyJWT: c.byToken} {
			r := grant.NewRequest(credential(kind, "ada"), "k", grant.Subscribe, before)
			if got := removals.Affect(&r); got != want {
				t.Errorf("%+v affects a credential of the kind %d: %t, want %t", c.removal, kind, got, want)
			}
			r.Since = after
			if removals.Affect(&r) {
				t.Errorf("%+v affects a later request", c.removal)
			}
		}
	}
}

func TestListOfBackendNeverGivesSharedGroups(t *testing.T) {
	t.Parallel()
	listing := credential(message.ConnectionToken, "", "k")
	for _, c := range []struct {
		r    grant.Request
		want bool
	}{
		{grant.Request{Key: "k", Credential: listing}, true},
		{grant.Request{Key: "k", IsServerSide: true}, true},
		{grant.Request{Key: "other", Credential: listing}, false},
		{grant.Request{Key: "k", Credential: listing, Need: grant.SharedGroups}, false},
	} {
		if got := c.r.IsListed(); got != c.want {
			t.Errorf("IsListed() of %+v = %t, want %t", c.r, got, c.want)
		}
	}
}

func TestOnlyConnectedClientsGetTheRightsOfTheirConnection(t *testing.T) {
	t.Parallel()
	bob, anonymous := credential(message.KeyJWT, "bob"), credential(message.KeyJWT, "")
	for name, c := range map[string]struct {
		r     grant.Request
		user  string
		proof message.Proof
	}{
		"connected":               {grant.Request{Rules: grant.Connected}, "ada", message.NoProof},
		"credential names a user": {grant.Request{Rules: grant.Connected, Credential: bob}, "bob", message.TokenProof},
		"credential for each key": {grant.Request{Rules: grant.PerKey}, "", message.NoProof},
		"key user elsewhere":      {grant.Request{Rules: grant.Connected, HasKeyUser: true}, "", message.NoProof},
		"key user with a token":   {grant.Request{Rules: grant.Connected, HasKeyUser: true, Credential: anonymous}, "ada", message.TokenProof},
		"subscribed by a backend": {grant.Request{Rules: grant.Connected, HasKeyUser: true, IsServerSide: true}, "ada", message.TokenProof},
		"signed":                  {grant.Request{Rules: grant.Signed, IsServerSide: true}, "", message.NoProof},
	} {
		c.r.User = "ada"
		if got := c.r.EntitledUser(); got != c.user {
			t.Errorf("%s: EntitledUser() = %q, want %q", name, got, c.user)
		}
		if got := c.r.Proof(); got != c.proof {
			t.Errorf("%s: Proof() = %d, want %d", name, got, c.proof)
		}
	}
}
