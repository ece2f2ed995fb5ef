package auth_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

// newTokensWithJWT returns a Tokens that also accepts JWTs that are signed with hmacSecret.
func newTokensWithJWT(t *testing.T) (*auth.Tokens, *spyStore, *fakeClock) {
	t.Helper()
	tokens, s, c := newTokens(t)
	tokens.AcceptJWTs(newJWT(t, auth.JWTConfig{HMACSecret: []byte(hmacSecret), Now: c.Now}))
	return tokens, s, c
}

func TestSubscriptionTokenIsValidForItsKeyOnly(t *testing.T) {
	t.Parallel()
	tokens, s, _ := newTokensWithJWT(t)
	token := signHMAC(t, `{"sub":"42","channel":"k"}`)
	wantCheck(t, tokens, "k", token, nil)
	wantCheck(t, tokens, "other", token, message.ErrToken)
	wantCheck(t, tokens, "k", signHMAC(t, `{"sub":"42","channels":["k"]}`), message.ErrToken)
	wantCheck(t, tokens, "k", signHMAC(t, `{"channel":"k","exp":1}`), auth.ErrExpired)
	wantCheck(t, tokens, "k", token+"0", message.ErrToken)
	if credential, err := tokens.Admit(t.Context(), "k", token); err != nil || credential.Tag() == 0 || credential.RecheckIn != 0 {
		t.Errorf("Admit = %+v, %v, want a credential that needs no further check", credential, err)
	}
	if n := s.writeCount(); n != 0 {
		t.Errorf("%d writes for JWTs, want none", n)
	}
}

func TestJWTIsRefusedUnlessEnabled(t *testing.T) {
	t.Parallel()
	tokens, _, _ := newTokens(t)
	register(t, tokens, "k", "a", 0)
	wantCheck(t, tokens, "k", signHMAC(t, `{"channel":"k"}`), message.ErrToken)
}

func TestRegisteredTokensMayLookLikeJWTs(t *testing.T) {
	t.Parallel()
	tokens, s, _ := newTokensWithJWT(t)
	register(t, tokens, "k", "a.b.c", 0)
	register(t, tokens, "k", "plain", 0)
	wantCheck(t, tokens, "k", "a.b.c", nil)
	wantCheck(t, tokens, "k", "plain", nil)
	wantCheck(t, tokens, "k", "a.b.d", message.ErrToken)
	s.readErr = message.ErrUnavailable
	wantCheck(t, tokens, "k", "a.b.c", message.ErrUnavailable)
}

// A connection ends when its JWT expires, no matter how much the client sends or when the token is
// checked.
func TestConnectionEndsWhenJWTExpires(t *testing.T) {
	t.Parallel()
	tokens, s, c := newTokensWithJWT(t)
	token := signHMAC(t, `{"channel":"k","exp":1767229200}`)
	s.readErr = message.ErrUnavailable // A JWT must not need the store.
	conn := connect(t, tokens, c, token)
	if got := conn.credential.RecheckIn; got != time.Hour {
		t.Errorf("the token is checked again after %v, want its lifetime, 1h", got)
	}
	c.advance(10 * time.Minute)
	credential, err := tokens.Extend(t.Context(), "k", conn.credential, 0)
	if err != nil || credential.RecheckIn != 50*time.Minute || credential.Hash != conn.credential.Hash {
		t.Errorf("Extend after 10 minutes = %+v, %v, want the same credential for 50 minutes", credential, err)
	}
	conn.credential = credential
	if got := conn.runUntilClosed(time.Minute, 1000); got != 50*time.Minute {
		t.Errorf("the connection ended %v later, want 50m", got)
	}
	if _, err := tokens.Extend(t.Context(), "k", credential, 0); !errors.Is(err, auth.ErrExpired) {
		t.Errorf("Extend of an expired JWT = %v, want ErrExpired", err)
	}
}

func TestJWTsWithoutRegisteredTokens(t *testing.T) {
	t.Parallel()
	c := &fakeClock{now: jwtStart}
	j := newJWT(t, auth.JWTConfig{HMACSecret: []byte(hmacSecret), Now: c.Now})
	for _, token := range []string{"", "a", "a.b.c"} {
		if _, err := j.Admit(t.Context(), "k", token); !errors.Is(err, message.ErrToken) {
			t.Errorf("Admit(%q) = %v, want ErrToken", token, err)
		}
	}
	credential, err := j.Admit(t.Context(), "k", signHMAC(t, `{"channel":"k","exp":1767229200}`))
	if err != nil {
		t.Fatalf("Admit: %v", err)
	}
	if _, err := j.Confirm(credential); err != nil {
		t.Errorf("Confirm: %v", err)
	}
}

func TestRefusalOfATokenWithDotsNamesTheLikelyCause(t *testing.T) {
	t.Parallel()
	tokens, s, c := newTokensWithJWT(t)
	wantCheck(t, tokens, "k", "a.b.c", auth.ErrMalformed)
	register(t, tokens, "k", "a.b.c", time.Second)
	c.advance(time.Second)
	wantCheck(t, tokens, "k", "a.b.c", auth.ErrExpired)

	tokens.AcceptJWTs(newJWT(t, auth.JWTConfig{}))
	wantCheck(t, tokens, "other", "a.b.c", message.ErrUnknownKey)
	wantCheck(t, tokens, "other", signHMAC(t, `{}`), auth.ErrNoKey)
	s.readErr = message.ErrUnavailable
	wantCheck(t, tokens, "k", "a.b."+strings.Repeat("c", auth.MaxTokenBytes), auth.ErrNoKey)
}

func TestTokenThatIsRevokedDuringItsRenewalEnds(t *testing.T) {
	t.Parallel()
	tokens, s, c := newTokens(t)
	conn := connect(t, tokens, c, register(t, tokens, "k", "a", time.Hour))
	c.advance(30 * time.Minute)
	s.afterRead = func() { revoke(t, tokens, "k") }
	if _, err := tokens.Extend(t.Context(), "k", conn.credential, 0); !errors.Is(err, message.ErrToken) {
		t.Errorf("Extend = %v, want ErrToken", err)
	}
}
