package auth_test

import (
	"errors"
	"testing"
	"time"

	"gopush/internal/auth"
	"gopush/internal/message"
)

// connection simulates how an event loop uses a pass.
type connection struct {
	t      *testing.T
	tokens *auth.Tokens
	clock  *clock
	pass   message.Pass
	used   time.Time // when the client last sent something
}

func connect(t *testing.T, tokens *auth.Tokens, c *clock, token string) *connection {
	t.Helper()
	pass, err := tokens.Admit(t.Context(), "k", token)
	if err != nil {
		t.Fatalf("Admit: %v", err)
	}
	return &connection{t, tokens, c, pass, c.Now()}
}

// end returns how long the connection lasts if its client sends the given number of heartbeats, at
// intervals of pause.
func (c *connection) end(pause time.Duration, times int) time.Duration {
	c.t.Helper()
	begun, next := c.clock.Now(), c.clock.Now().Add(pause)
	for looks := 0; looks < 1000; looks++ {
		at := c.clock.Now().Add(c.pass.Again)
		for times > 0 && next.Before(at) {
			c.used, next = next, next.Add(pause)
			times--
		}
		c.clock.step(at.Sub(c.clock.Now()))
		pass, err := c.tokens.Extend(c.t.Context(), "k", c.pass, at.Sub(c.used))
		if errors.Is(err, message.ErrToken) || errors.Is(err, message.ErrUnknownKey) {
			return at.Sub(begun)
		}
		if err != nil {
			c.t.Fatalf("Extend: %v", err)
		}
		c.pass = pass
	}
	c.t.Fatal("the connection does not end")
	return 0
}

func TestAConnectionEndsWithItsToken(t *testing.T) {
	t.Parallel()
	for _, lifetime := range []time.Duration{time.Second, 2 * time.Second, time.Hour, auth.DefaultLifetime} {
		tokens, s, c := open(t)
		register(t, tokens, "k", "a", lifetime)
		if got := connect(t, tokens, c, "a").end(0, 0); got != lifetime {
			t.Errorf("a silent connection ended after %v, want its token's lifetime, %v", got, lifetime)
		}
		if n := s.putsSoFar(); n != 1 {
			t.Errorf("%d writes, want 1: nothing used the token after it was registered", n)
		}
	}
}

func TestATokenLivesWhileItsConnectionIsUsed(t *testing.T) {
	t.Parallel()
	tokens, s, c := open(t)
	register(t, tokens, "k", "a", time.Hour)
	conn := connect(t, tokens, c, "a")
	const beats = 100
	if got, want := conn.end(30*time.Minute, beats), beats*30*time.Minute+time.Hour; got != want {
		t.Errorf("the connection ended after %v, want %v: an hour after the last heartbeat", got, want)
	}
	if n := s.putsSoFar(); n > 2*beats {
		t.Errorf("%d writes for %d hours, want 2 an hour at most", n, beats/2)
	}
	wantCheck(t, tokens, "k", "a", message.ErrToken)
}

// A client that reconnects to another node sends the same token. The token must stay valid there
// while a connection at this node uses it.
func TestATokenThatIsUsedHereIsGoodElsewhere(t *testing.T) {
	t.Parallel()
	a, b, _, c := twoNodes(t)
	register(t, b, "k", "a", time.Hour)
	conn := connect(t, a, c, "a")
	for range 10 {
		c.step(conn.pass.Again)
		pass, err := a.Extend(t.Context(), "k", conn.pass, time.Minute)
		if err != nil {
			t.Fatalf("Extend: %v", err)
		}
		conn.pass = pass
	}
	wantCheck(t, b, "k", "a", nil)
}

func TestUsesAndRevocationsAtOtherNodesCount(t *testing.T) {
	t.Parallel()
	a, b, _, c := twoNodes(t)
	register(t, b, "k", "a", time.Hour)
	register(t, b, "k", "other", 0)
	silent := connect(t, a, c, "a")
	c.step(50 * time.Minute)
	wantCheck(t, b, "k", "a", nil)
	if got, want := silent.end(0, 0), time.Hour; got != want {
		t.Errorf("the connection ended %v after its token was used at another node, want %v", got, want)
	}

	register(t, b, "k", "a", time.Hour)
	silent = connect(t, a, c, "a")
	revoke(t, b, "k", "a")
	if got := silent.end(time.Minute, 1000); got > 30*time.Minute {
		t.Errorf("the connection ended %v after its token was revoked unheard, want half of its lifetime at most", got)
	}
}

// A delayed check must not undo a later renewal of the token.
func TestAnOldUseDoesNotShortenAToken(t *testing.T) {
	t.Parallel()
	tokens, s, c := open(t)
	register(t, tokens, "k", "a", time.Hour)
	conn := connect(t, tokens, c, "a")
	c.step(59 * time.Minute)
	s.read = func() {
		s.read = nil
		wantCheck(t, tokens, "k", "a", nil)
	}
	if _, err := tokens.Extend(t.Context(), "k", conn.pass, 50*time.Minute); err != nil {
		t.Fatalf("Extend: %v", err)
	}
	c.step(30 * time.Minute)
	wantCheck(t, tokens, "k", "a", nil)
}

func TestExtendTellsAFailingStoreFromABadToken(t *testing.T) {
	t.Parallel()
	tokens, s, c := open(t)
	register(t, tokens, "k", "a", time.Hour)
	conn := connect(t, tokens, c, "a")
	c.step(2 * time.Hour)
	s.fail = message.ErrUnavailable
	if _, err := tokens.Extend(t.Context(), "k", conn.pass, 2*time.Hour); !errors.Is(err, message.ErrUnavailable) || errors.Is(err, message.ErrToken) {
		t.Errorf("Extend with a failing store = %v, want ErrUnavailable", err)
	}
}

// A token that is checked again within seconds is accepted from the cache. Its connection must
// still end when the token expires.
func TestAConnectionByMemoryEndsWithItsToken(t *testing.T) {
	t.Parallel()
	a, _, _, c := twoNodes(t)
	register(t, a, "k", "a", time.Hour)
	wantCheck(t, a, "k", "a", nil)
	c.step(2 * time.Second)
	conn := connect(t, a, c, "a")
	if n := a.CachedChecks(); n != 1 {
		t.Fatalf("CachedChecks() = %d, want 1", n)
	}
	if got, want := conn.end(0, 0), time.Hour; got != want {
		t.Errorf("the connection ended after %v, want %v", got, want)
	}
}
