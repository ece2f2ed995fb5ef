package auth_test

import (
	"errors"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

// connection simulates a client connection whose event loop checks its token again from time to
// time.
type connection struct {
	t          *testing.T
	tokens     *auth.Tokens
	clock      *fakeClock
	credential message.Credential
	used       time.Time // when the client last sent something
}

func connect(t *testing.T, tokens *auth.Tokens, c *fakeClock, token string) *connection {
	t.Helper()
	credential, err := tokens.Admit(t.Context(), "k", token)
	if err != nil {
		t.Fatalf("Admit: %v", err)
	}
	return &connection{t, tokens, c, credential, c.Now()}
}

// runUntilClosed returns how long the connection lasts if its client sends heartbeats. The
// arguments are the interval and the number of the heartbeats.
func (c *connection) runUntilClosed(pause time.Duration, times int) time.Duration {
	c.t.Helper()
	start, next := c.clock.Now(), c.clock.Now().Add(pause)
	for range 1000 {
		at := c.clock.Now().Add(c.credential.RecheckIn)
		for times > 0 && next.Before(at) {
			c.used, next = next, next.Add(pause)
			times--
		}
		c.clock.advance(at.Sub(c.clock.Now()))
		credential, err := c.tokens.Extend(c.t.Context(), "k", c.credential, at.Sub(c.used))
		if errors.Is(err, message.ErrToken) || errors.Is(err, message.ErrUnknownKey) {
			return at.Sub(start)
		}
		if err != nil {
			c.t.Fatalf("Extend: %v", err)
		}
		c.credential = credential
	}
	c.t.Fatal("the connection does not end")
	return 0
}

func TestConnectionEndsWhenTokenExpires(t *testing.T) {
	t.Parallel()
	for _, lifetime := range []time.Duration{time.Second, 2 * time.Second, time.Hour, auth.DefaultLifetime} {
		tokens, s, c := newTokens(t)
		register(t, tokens, "k", "a", lifetime)
		if got := connect(t, tokens, c, "a").runUntilClosed(0, 0); got != lifetime {
			t.Errorf("a silent connection ended after %v, want its token's lifetime, %v", got, lifetime)
		}
		if n := s.writeCount(); n != 1 {
			t.Errorf("%d writes, want 1: nothing used the token after it was registered", n)
		}
	}
}

func TestActiveConnectionRenewsToken(t *testing.T) {
	t.Parallel()
	tokens, s, c := newTokens(t)
	register(t, tokens, "k", "a", time.Hour)
	conn := connect(t, tokens, c, "a")
	const heartbeats = 100
	if got, want := conn.runUntilClosed(30*time.Minute, heartbeats), heartbeats*30*time.Minute+time.Hour; got != want {
		t.Errorf("the connection ended after %v, want %v: an hour after the last heartbeat", got, want)
	}
	if n := s.writeCount(); n > 2*heartbeats {
		t.Errorf("%d writes for %d hours, want 2 an hour at most", n, heartbeats/2)
	}
	wantCheck(t, tokens, "k", "a", message.ErrToken)
}

// A client that reconnects to another node sends the same token. The token must stay valid there
// while a connection at this node uses it.
func TestTokenInUseStaysValidAtOtherNodes(t *testing.T) {
	t.Parallel()
	a, b, _, c := newTwoNodes(t)
	register(t, b, "k", "a", time.Hour)
	conn := connect(t, a, c, "a")
	for range 10 {
		c.advance(conn.credential.RecheckIn)
		credential, err := a.Extend(t.Context(), "k", conn.credential, time.Minute)
		if err != nil {
			t.Fatalf("Extend: %v", err)
		}
		conn.credential = credential
	}
	wantCheck(t, b, "k", "a", nil)
}

// Other nodes see only the store, so a use must get there before the stored expiry.
func TestFirstCheckRenewsATokenInUse(t *testing.T) {
	t.Parallel()
	tokens, _, c := newTokens(t)
	register(t, tokens, "k", "a", time.Hour)
	conn := connect(t, tokens, c, "a")

	c.advance(30 * time.Minute)
	if _, err := tokens.Extend(t.Context(), "k", conn.credential, time.Minute); err != nil {
		t.Fatalf("Extend: %v", err)
	}

	c.advance(45 * time.Minute)
	wantCheck(t, tokens, "k", "a", nil)
}

func TestRevocationDuringACheckEndsTheConnection(t *testing.T) {
	t.Parallel()
	tokens, s, c := newTokens(t)
	register(t, tokens, "k", "a", time.Hour)
	conn := connect(t, tokens, c, "a")

	c.advance(30 * time.Minute)
	s.afterRead = func() { revoke(t, tokens, "k", "a") }
	_, err := tokens.Extend(t.Context(), "k", conn.credential, time.Minute)
	wantError(t, "Extend", err, message.ErrToken)
}

func TestUsesAndRevocationsAtOtherNodesCount(t *testing.T) {
	t.Parallel()
	a, b, _, c := newTwoNodes(t)
	register(t, b, "k", "a", time.Hour)
	register(t, b, "k", "other", 0)
	silent := connect(t, a, c, "a")
	c.advance(50 * time.Minute)
	wantCheck(t, b, "k", "a", nil)
	if got, want := silent.runUntilClosed(0, 0), time.Hour; got != want {
		t.Errorf("the connection ended %v after its token was used at another node, want %v", got, want)
	}

	register(t, b, "k", "a", time.Hour)
	silent = connect(t, a, c, "a")
	revoke(t, b, "k", "a")
	if got := silent.runUntilClosed(time.Minute, 1000); got > 30*time.Minute {
		t.Errorf("the connection ended %v after its token was revoked without notice, want half of its lifetime at most", got)
	}
}

// A delayed check must not undo a later renewal of the token.
func TestDelayedCheckDoesNotUndoRenewal(t *testing.T) {
	t.Parallel()
	tokens, s, c := newTokens(t)
	register(t, tokens, "k", "a", time.Hour)
	conn := connect(t, tokens, c, "a")
	c.advance(59 * time.Minute)
	s.afterRead = func() {
		s.afterRead = nil
		wantCheck(t, tokens, "k", "a", nil)
	}
	if _, err := tokens.Extend(t.Context(), "k", conn.credential, 50*time.Minute); err != nil {
		t.Fatalf("Extend: %v", err)
	}
	c.advance(30 * time.Minute)
	wantCheck(t, tokens, "k", "a", nil)
}

func TestExtendDistinguishesStoreErrorFromBadToken(t *testing.T) {
	t.Parallel()
	tokens, s, c := newTokens(t)
	register(t, tokens, "k", "a", time.Hour)
	conn := connect(t, tokens, c, "a")
	c.advance(2 * time.Hour)
	s.readErr = message.ErrUnavailable
	if _, err := tokens.Extend(t.Context(), "k", conn.credential, 2*time.Hour); !errors.Is(err, message.ErrUnavailable) || errors.Is(err, message.ErrToken) {
		t.Errorf("Extend with a failing store = %v, want ErrUnavailable", err)
	}
}

// A token that is checked again within seconds is accepted from the cache. Its connection must
// still end when the token expires.
func TestConnectionAdmittedFromCacheEndsWhenTokenExpires(t *testing.T) {
	t.Parallel()
	a, _, _, c := newTwoNodes(t)
	register(t, a, "k", "a", time.Hour)
	wantCheck(t, a, "k", "a", nil)
	c.advance(2 * time.Second)
	conn := connect(t, a, c, "a")
	if n := a.CachedChecks(); n != 1 {
		t.Fatalf("CachedChecks() = %d, want 1", n)
	}
	if got, want := conn.runUntilClosed(0, 0), time.Hour; got != want {
		t.Errorf("the connection ended after %v, want %v", got, want)
	}
}
