package auth_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

func TestReplaceWithdrawsOnlyTheSignersThatFail(t *testing.T) {
	t.Parallel()
	const secondSecret = "the second secret of the test"
	key := newKey()
	p := newProvider(t, map[string]any{"a": key})
	tokens := map[string]string{
		"first":  signHMAC(t, `{"channel":"k","aud":["push","crm"],"iss":"shop"}`),
		"crm":    signHMAC(t, `{"channel":"k","aud":"crm","iss":"shop","exp":1767229200}`),
		"second": sign(t, "HS256", []byte(secondSecret), "", `{"channel":"k","aud":"push"}`),
		"public": sign(t, "EdDSA", key, "a", `{"channel":"k","aud":"push","iss":"shop"}`),
	}
	all := auth.JWTConfig{HMACSecret: []byte(secondSecret), OldHMACSecret: []byte(hmacSecret), PublicKey: publicPEM(t, key)}
	for name, tt := range map[string]struct {
		change    func(*auth.JWTConfig)
		withdrawn []string
	}{
		"nothing":             {func(*auth.JWTConfig) {}, nil},
		"swapped secrets":     {func(c *auth.JWTConfig) { c.HMACSecret, c.OldHMACSecret = c.OldHMACSecret, c.HMACSecret }, nil},
		"the key in a set":    {func(c *auth.JWTConfig) { c.PublicKey, c.JWKSURL = nil, p.url }, nil},
		"no old secret":       {func(c *auth.JWTConfig) { c.OldHMACSecret = nil }, []string{"first", "crm"}},
		"another public key":  {func(c *auth.JWTConfig) { c.PublicKey = publicPEM(t, newKey()) }, []string{"public"}},
		"a required audience": {func(c *auth.JWTConfig) { c.Audience = "push" }, []string{"crm"}},
		"a required issuer":   {func(c *auth.JWTConfig) { c.Issuer = "shop" }, []string{"second"}},
		"no keys":             {func(c *auth.JWTConfig) { *c = auth.JWTConfig{} }, []string{"first", "crm", "second", "public"}},
	} {
		j, next := newJWT(t, all), all
		signers := map[string]message.Signer{}
		for name, token := range tokens {
			credential, err := j.Admit(t.Context(), "k", token)
			if err != nil {
				t.Fatalf("Admit(%s): %v", name, err)
			}
			signers[name] = credential.Signer
		}
		tt.change(&next)
		if err := j.Replace(t.Context(), next); err != nil {
			t.Fatalf("%s: Replace: %v", name, err)
		}
		for token, signer := range signers {
			want := slices.Contains(tt.withdrawn, token)
			if _, err := j.Admit(t.Context(), "k", tokens[token]); j.IsWithdrawn(signer) != want || (err != nil) != want {
				t.Errorf("%s: for the token %s, IsWithdrawn = %v and Admit = %v, want withdrawn: %v", name, token, j.IsWithdrawn(signer), err, want)
			}
		}
	}
}

func TestAFailedReplaceChangesNothing(t *testing.T) {
	t.Parallel()
	j := newHMAC(t)
	if err := j.Replace(t.Context(), auth.JWTConfig{PublicKey: []byte("not a key")}); err == nil {
		t.Error("Replace succeeds with an invalid public key")
	}
	wantUser(t, j, signHMAC(t, `{"sub":"42"}`), "after the failure")
}

func TestAnyNumberOfAudiencesIsAcceptedAndWithdrawn(t *testing.T) {
	t.Parallel()
	j, signers := newHMAC(t), map[message.Signer]bool{}
	for i := range 4200 {
		c, err := j.Connection(t.Context(), signHMAC(t, fmt.Sprintf(`{"aud":"%d"}`, i)))
		if err != nil || !j.Trusts(c.Signer) {
			t.Fatalf("audience %d: %+v, %v, want a trusted signer", i, c, err)
		}
		signers[c.Signer] = true
	}
	if len(signers) > 4097 {
		t.Errorf("%d signers, want at most 4097", len(signers))
	}
	if err := j.Replace(t.Context(), auth.JWTConfig{HMACSecret: []byte(hmacSecret), Audience: "push"}); err != nil {
		t.Fatal(err)
	}
	for signer := range signers {
		if j.Trusts(signer) {
			t.Fatalf("the signer %d is trusted with another audience", signer)
		}
	}
}

func TestAWithdrawnKeyCountsAsARevocation(t *testing.T) {
	t.Parallel()
	tokens, _, c := newTokens(t)
	j := newJWT(t, auth.JWTConfig{HMACSecret: []byte(hmacSecret), Now: c.Now})
	tokens.AcceptJWTs(j)
	credential, err := tokens.Admit(t.Context(), "k", signHMAC(t, `{"channel":"k","exp":1767229200}`))
	if err := errors.Join(err, j.Replace(t.Context(), auth.JWTConfig{})); err != nil {
		t.Fatal(err)
	}
	if _, err := tokens.Extend(t.Context(), "k", credential, 0); !errors.Is(err, auth.ErrWithdrawn) {
		t.Errorf("Extend = %v, want ErrWithdrawn", err)
	}
}
