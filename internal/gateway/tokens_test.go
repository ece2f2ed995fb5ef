package gateway

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/channel"
	"gopush/internal/gateway/slab"
	"gopush/internal/message"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/store/memory"
)

// tokenLoop is a loop whose public listener requires tokens, with a clock that the test controls.
type tokenLoop struct {
	*redisLoop
	tokens *auth.Tokens
	now    time.Time
	fail   error // if not nil, the error that Access.Extend returns
}

func newTokenLoop(t *testing.T) *tokenLoop {
	t.Helper()
	f := &tokenLoop{now: time.Now()}
	clock := func() time.Time { return f.now }
	f.tokens = auth.NewTokens(memory.New(memory.Config{Now: clock}), clock)
	access := NewAccess(f.tokens)
	f.redisLoop = newRedisLoopWith(t, func(_ *channel.Config, cfg *command.Config) {
		cfg.Now, cfg.Authorize, cfg.Issuer = clock, f.tokens.Admit, access
	})
	f.ln.kind = Public
	f.g.cfg.Access = failingAccess{access, &f.fail}
	return f
}

func (f *tokenLoop) register(key string, lifetime time.Duration) {
	f.t.Helper()
	if _, _, err := f.tokens.Register(f.t.Context(), key, "token", lifetime); err != nil {
		f.t.Fatal(err)
	}
}

// tokenClient is a connection with a copy of its descriptor. The test uses the copy to find the
// connection's output after the connection is closed.
type tokenClient struct {
	*conn
	fd int32
}

// connect adds a client that sends the given commands. The answers are discarded.
func (f *tokenLoop) connect(lines ...string) tokenClient {
	f.t.Helper()
	c := f.dial()
	for _, line := range lines {
		f.send(c, line)
		f.runJobs()
	}
	if got := f.got[c.fd].String(); strings.HasPrefix(got, "-") {
		f.t.Fatalf("%q was answered %q", lines, got)
	}
	f.got[c.fd].Reset()
	return tokenClient{c, c.fd}
}

// advanceClock advances the clocks by d, one second at a time, and runs the loop after each second.
func (f *tokenLoop) advanceClock(d time.Duration) {
	for ; d > 0; d -= time.Second {
		f.now, f.start = f.now.Add(time.Second), f.start.Add(-time.Second)
		f.mu.Lock()
		for f.wheel.advance(&f.conns, f.seconds(), turnBudget, f.handleDue) {
			continue
		}
		f.mu.Unlock()
		f.turn()
		f.runJobs()
	}
}

func (f *tokenLoop) wantOpen(c tokenClient, when string) {
	f.t.Helper()
	if c.isClosing() {
		f.t.Fatalf("closed %s, after %q", when, f.got[c.fd])
	}
}

func (f *tokenLoop) wantEnd(c tokenClient, word string) {
	f.t.Helper()
	if !c.isClosing() || c.state != free && c.why != TokenRefused {
		f.t.Errorf("in state %d because of %v, want the end because of the token", c.state, c.why)
	}
	if got := f.got[c.fd].String(); got != word {
		f.t.Errorf("got %q at the end, want %q", got, word)
	}
}

const (
	subWithToken = "sub k 3600 token"
	noAccess     = "-NOPERM this user has no permissions to access one of the keys used as arguments\r\n"
)

// When a token expires, each kind of client gets the notice of its protocol, if the protocol has
// one.
func TestSubscriptionEndsWhenTokenExpires(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name  string
		lines []string
		word  string
	}{
		{"subscriber protocol", []string{subWithToken}, "-a\r\n"},
		{"SUBSCRIBE", []string{"AUTH k token", "SUBSCRIBE k"}, ""},
		{"SSUBSCRIBE", []string{"HELLO 3 AUTH k token", "SSUBSCRIBE k"}, ""},
		{"XREAD", []string{"AUTH k token", "XREAD BLOCK 0 STREAMS k $"}, noAccess},
		{"XREADGROUP", []string{"AUTH k token", "XGROUP CREATE k g $ MKSTREAM", "XREADGROUP GROUP g c BLOCK 0 STREAMS k >"}, noAccess},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			for _, lifetime := range []time.Duration{2 * time.Second, time.Hour} {
				f := newTokenLoop(t)
				f.register("k", lifetime)
				c := f.connect(row.lines...)
				f.advanceClock(lifetime - time.Second)
				f.wantOpen(c, "before its token expired")
				f.advanceClock(3 * time.Second)
				f.wantEnd(c, row.word)
				if n := f.hub.Subscribers("k"); n != 0 {
					t.Errorf("%d still subscribe", n)
				}
			}
		})
	}
}

func TestClientActivityExtendsToken(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, beat string
		lines      []string
	}{
		{"subscriber protocol", "h", []string{subWithToken}},
		{"SUBSCRIBE", commands("PING"), []string{"AUTH k token", "SUBSCRIBE k"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			f := newTokenLoop(t)
			f.register("k", time.Minute)
			c := f.connect(row.lines...)
			for range 20 {
				f.advanceClock(45 * time.Second)
				f.wantOpen(c, "while it was used")
				f.mu.Lock()
				f.input(c.conn, []byte(row.beat))
				f.mu.Unlock()
				f.turn()
			}
			if _, err := f.tokens.Check(t.Context(), "k", "token"); err != nil {
				t.Errorf("the token is invalid for a reconnecting client: %v", err)
			}
			f.advanceClock(63 * time.Second)
			if !c.isClosing() {
				t.Error("open a minute after the last use")
			}
		})
	}
}

func TestStoreOutageEndsNoSubscription(t *testing.T) {
	t.Parallel()
	f := newTokenLoop(t)
	f.register("k", time.Minute)
	all := []tokenClient{f.connect(subWithToken), f.connect("AUTH k token", "SUBSCRIBE k")}
	f.fail = message.ErrUnavailable
	f.advanceClock(2 * time.Minute)
	for _, c := range all {
		f.wantOpen(c, "while the store was unavailable")
	}
	f.fail = nil
	f.advanceClock(tokenRetryDelay + time.Second)
	f.wantEnd(all[0], "-a\r\n")
	f.wantEnd(all[1], "")
}

// A connection with tokens for several keys stays open if it does not subscribe to the key whose
// token expires.
func TestExpiryOfUnusedTokenKeepsConnection(t *testing.T) {
	t.Parallel()
	f := newTokenLoop(t)
	f.register("k", time.Minute)
	f.register("l", time.Hour)
	c := f.connect("AUTH k token", "AUTH l token", "SUBSCRIBE l")
	f.advanceClock(2 * time.Minute)
	f.wantOpen(c, "for a token that it does not need")
	f.advanceClock(time.Hour)
	f.wantEnd(c, "")
}

// When very many tokens expire at once, only a few are checked at a time, so that the pool stays
// available for other jobs.
func TestConcurrentTokenChecksAreLimited(t *testing.T) {
	t.Parallel()
	const connections = 300
	f := newTokenLoop(t)
	f.register("k", 2*time.Second)
	for range connections {
		f.connect(subWithToken)
	}
	f.now, f.start = f.now.Add(4*time.Second), f.start.Add(-4*time.Second)
	f.mu.Lock()
	for f.wheel.advance(&f.conns, f.seconds(), turnBudget, f.handleDue) {
		continue
	}
	f.mu.Unlock()
	if n := len(f.g.pool.jobs); n != maxTokenChecks {
		t.Errorf("%d checks at once, want %d", n, maxTokenChecks)
	}
	f.runJobs()
	if n := f.hub.Subscribers("k"); n != 0 || f.loop.tokens.running != 0 || len(f.loop.tokens.waiting) != 0 {
		t.Errorf("%d of %d still subscribe; %d checks are in progress, %d wait", n, connections, f.loop.tokens.running, len(f.loop.tokens.waiting))
	}
}

// Token hashes are freed when their connections close.
func TestTokenHashesAreFreedOnClose(t *testing.T) {
	t.Parallel()
	f := newTokenLoop(t)
	f.register("k", time.Hour)
	var all []tokenClient
	for range 2*slab.ChunkSize + 10 {
		all = append(all, f.connect(subWithToken))
	}
	f.mu.Lock()
	for _, c := range all {
		f.closeNow(c.conn, PeerClosed)
	}
	f.mu.Unlock()
	for i, chunk := range f.loop.tokens.rests.chunks {
		if chunk != nil {
			t.Errorf("chunk %d is left", i)
		}
	}
}
