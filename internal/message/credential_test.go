package message_test

import (
	"testing"

	"gopush/internal/message"
)

func TestKindOfCredentialDecidesWhatItProves(t *testing.T) {
	t.Parallel()
	hash := [32]byte{7: 42}
	bearer := &message.Bearer{Identity: message.Identity{User: "ada"}, Keys: []string{"listed"}}
	for _, want := range []struct {
		kind      message.CredentialKind
		proof     message.Proof
		tag       uint64
		listsKeys bool
	}{
		{message.NoCredential, message.NoProof, 0, false},
		{message.ConnectionToken, message.IdentityProof, 0, true},
		{message.HookAnswer, message.BackendProof, 0, false},
		{message.BareHookAnswer, message.BackendProof, 0, false},
		{message.KeyJWT, message.TokenProof, 42, false},
		{message.RegisteredToken, message.TokenProof, 42, false},
	} {
		c := message.Credential{Kind: want.kind, Hash: hash, Bearer: bearer}
		if got := c.Proof(); got != want.proof {
			t.Errorf("kind %d: Proof() = %d, want %d", c.Kind, got, want.proof)
		}
		if got := c.Tag(); got != want.tag {
			t.Errorf("kind %d: Tag() = %d, want %d", c.Kind, got, want.tag)
		}
		if got := c.Lists("listed"); got != want.listsKeys {
			t.Errorf("kind %d: Lists() = %t, want %t", c.Kind, got, want.listsKeys)
		}
		if c.Lists("other") {
			t.Errorf("kind %d lists a key that its bearer does not have", c.Kind)
		}
	}
}

func TestCredentialWithoutBearerSaysNothingAboutItsClient(t *testing.T) {
	t.Parallel()
	c := message.Credential{Kind: message.ConnectionToken}
	if user := c.User(); user != "" {
		t.Errorf("User() = %q, want none", user)
	}
	if c.Lists("key") {
		t.Error("Lists() = true, want false")
	}
}
