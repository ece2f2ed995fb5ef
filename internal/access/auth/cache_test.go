package auth_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store/memory"
	"gopush/internal/testkit/testenv"
)

// newTwoNodes returns the Tokens of two nodes that share a store, a wrapper that counts the first
// node's accesses to the store, and the clock.
func newTwoNodes(t testing.TB) (a, b *auth.Tokens, counted *spyStore, c *fakeClock) {
	t.Helper()
	c = &fakeClock{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	shared := memory.New(memory.Config{Now: c.Now})
	counted = &spyStore{Store: shared}
	return auth.NewSharedTokens(counted, c.Now, nil), auth.NewSharedTokens(shared, c.Now, nil), counted, c
}

func (s *spyStore) wantReads(t *testing.T, want int, when string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reads != want {
		t.Errorf("%s: the store was asked %d times, want %d", when, s.reads, want)
	}
}

func revoke(t testing.TB, tokens *auth.Tokens, key string, which ...string) (tags []uint64) {
	t.Helper()
	tags, _, err := tokens.Revoke(t.Context(), key, which...)
	if err != nil {
		t.Fatalf("Revoke(%q, %d tokens): %v", key, len(which), err)
	}
	return tags
}

func TestValidTokenIsCachedForFiveSeconds(t *testing.T) {
	t.Parallel()
	a, b, s, c := newTwoNodes(t)
	register(t, b, "k", "a", 0)
	wantCheck(t, a, "k", "a", nil)
	c.advance(auth.CacheTime - 1)
	wantCheck(t, a, "k", "a", nil)
	s.wantReads(t, 1, "two checks within 5 s")
	if n := a.CachedChecks(); n != 1 {
		t.Errorf("CachedChecks() = %d, want 1", n)
	}
	c.advance(1)
	wantCheck(t, a, "k", "a", nil)
	s.wantReads(t, 2, "a third after 5 s")
}

func TestUnsharedStoreIsReadForEveryCheck(t *testing.T) {
	t.Parallel()
	tokens, s, _ := newTokens(t)
	register(t, tokens, "k", "a", 0)
	for range 3 {
		wantCheck(t, tokens, "k", "a", nil)
	}
	s.wantReads(t, 3, "three checks")
}

func TestRemoteRevocationWithoutNoticeAppliesAfterFiveSeconds(t *testing.T) {
	t.Parallel()
	a, b, _, c := newTwoNodes(t)
	register(t, b, "k", "a", 0)
	register(t, b, "k", "other", 0)
	wantCheck(t, a, "k", "a", nil)
	c.advance(time.Second)
	revoke(t, b, "k", "a")
	c.advance(auth.CacheTime - time.Second)
	wantCheck(t, a, "k", "a", message.ErrToken)
}

// The five seconds for which a token is cached start before the store is read. The store's response
// may be delayed, and a revoked token would otherwise be accepted for longer.
func TestCacheTimeStartsBeforeStoreIsRead(t *testing.T) {
	t.Parallel()
	a, b, s, c := newTwoNodes(t)
	register(t, b, "k", "a", 0)
	s.afterRead = func() {
		s.afterRead = nil
		revoke(t, b, "k", "a")
		c.advance(4 * time.Second)
	}
	wantCheck(t, a, "k", "a", nil)
	c.advance(time.Second)
	wantCheck(t, a, "k", "a", message.ErrUnknownKey)
}

func TestForgetRemovesTokenFromCache(t *testing.T) {
	t.Parallel()
	a, b, s, _ := newTwoNodes(t)
	for _, token := range []string{"a", "b", "c"} {
		register(t, b, "k", token, 0)
		wantCheck(t, a, "k", token, nil)
	}
	a.Removals = new(grant.Removals)
	a.Forget("k", revoke(t, b, "k", "a", "never registered")...)
	if a.Removals.Stamp() == 0 {
		t.Error("Forget recorded no removal")
	}
	wantCheck(t, a, "k", "a", message.ErrToken)
	s.wantReads(t, 4, "three tokens, one of them forgotten")
	wantCheck(t, a, "k", "b", nil)
	s.wantReads(t, 4, "another token of the key")
	a.Forget("k", revoke(t, b, "k")...)
	wantCheck(t, a, "k", "b", message.ErrUnknownKey)
	wantCheck(t, a, "k", "c", message.ErrUnknownKey)
}

// A node notifies other nodes of a revocation only after the store has deleted the tokens.
// Otherwise another node could remove a token from its cache, read it from the store, and cache it
// again.
func TestOtherNodesAreNotifiedAfterStoreDeletesToken(t *testing.T) {
	t.Parallel()
	a, _, s, c := newTwoNodes(t)
	var notified []int // the number of tags in each notice
	b := auth.NewSharedTokens(s, c.Now, func(key string, tags []uint64) {
		expect(t, "the key of the notice", key, "k")
		notified = append(notified, len(tags))
		a.Forget(key, tags...)
	})
	for _, token := range []string{"a", "b", "c"} {
		register(t, b, "k", token, 0)
		wantCheck(t, a, "k", token, nil)
	}
	tags := revoke(t, b, "k", "a")
	wantCheck(t, a, "k", "a", message.ErrToken)
	s.deleteErr = message.ErrUnknown
	b.Revoke(t.Context(), "k", "b")
	wantCheck(t, a, "k", "b", message.ErrToken)
	s.deleteErr = nil
	revoke(t, b, "k")
	wantCheck(t, a, "k", "c", message.ErrUnknownKey)
	b.Forget("k", tags...)
	if diff := cmp.Diff([]int{1, 1, 0}, notified); diff != "" {
		t.Errorf("notifications (-want +got):\n%s", diff)
	}
}

func TestLocalRevocationAppliesImmediately(t *testing.T) {
	t.Parallel()
	a, _, _, _ := newTwoNodes(t)
	register(t, a, "k", "a", 0)
	wantCheck(t, a, "k", "a", nil)
	revoke(t, a, "k", "a")
	wantCheck(t, a, "k", "a", message.ErrUnknownKey)
}

// A failed revocation still clears the cache, because the store may have applied it.
func TestFailedRevocationClearsCache(t *testing.T) {
	t.Parallel()
	a, b, s, _ := newTwoNodes(t)
	register(t, b, "k", "a", 0)
	wantCheck(t, a, "k", "a", nil)
	s.deleteErr = errors.New("perhaps")
	if _, _, err := a.Revoke(t.Context(), "k", "a"); !errors.Is(err, s.deleteErr) {
		t.Errorf("Revoke = %v, want the store's error", err)
	}
	wantCheck(t, a, "k", "a", message.ErrUnknownKey)
}

// A check that overlaps with a revocation is not cached. A caller that sees the removal
// checks its token again, and must then be refused.
func TestCheckConcurrentWithRevocationIsNotCached(t *testing.T) {
	t.Parallel()
	a, b, s, _ := newTwoNodes(t)
	register(t, b, "k", "a", 0)
	a.Removals = new(grant.Removals)
	s.afterRead = func() {
		s.afterRead = nil
		a.Forget("k", revoke(t, b, "k", "a")...)
	}
	wantCheck(t, a, "k", "a", nil)
	if a.Removals.Stamp() == 0 {
		t.Fatal("no removal was recorded")
	}
	wantCheck(t, a, "k", "a", message.ErrUnknownKey)
}

func TestRefusalsAreNotCached(t *testing.T) {
	t.Parallel()
	a, b, _, _ := newTwoNodes(t)
	wantCheck(t, a, "k", "a", message.ErrUnknownKey)
	register(t, b, "k", "b", 0)
	wantCheck(t, a, "k", "a", message.ErrToken)
	register(t, b, "k", "a", 0)
	wantCheck(t, a, "k", "a", nil)
}

func TestStoreErrorsAreNotCached(t *testing.T) {
	t.Parallel()
	a, b, s, c := newTwoNodes(t)
	register(t, b, "k", "a", 0)
	wantCheck(t, a, "k", "a", nil)
	s.readErr = message.ErrUnavailable
	wantCheck(t, a, "k", "a", nil)
	c.advance(auth.CacheTime)
	wantCheck(t, a, "k", "a", message.ErrUnavailable)
	s.readErr = nil
	wantCheck(t, a, "k", "a", nil)
}

// A token with a lifetime of seconds stays valid while it is used continuously, despite the cache.
func TestCacheDoesNotPreventRenewal(t *testing.T) {
	t.Parallel()
	a, b, _, c := newTwoNodes(t)
	register(t, b, "k", "a", 2*time.Second)
	for range 50 {
		wantCheck(t, a, "k", "a", nil)
		c.advance(1900 * time.Millisecond)
	}
	c.advance(2 * time.Second)
	wantCheck(t, a, "k", "a", message.ErrToken)
}

// TestTwoCachingNodesAgreeWithUncachedNode applies the same operations to two nodes with a
// shared store and to one node without a cache. Their results must be equal, except during the five
// seconds after a revocation that the other node was not notified of.
func TestTwoCachingNodesAgreeWithUncachedNode(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(r *rapid.T) {
		a, b, _, c := newTwoNodes(t)
		nodes := []*auth.Tokens{a, b}
		one := auth.NewTokens(memory.New(memory.Config{Now: c.Now}), c.Now)
		// when each token was revoked without notifying the other node
		unnotified := map[string]time.Time{}
		draw := func(what string, limit int) int { return rapid.IntRange(0, limit).Draw(r, what) }
		for range draw("steps", 60) {
			token, at := fmt.Sprint("t", draw("token", 2)), draw("node", 1)
			switch draw("action", 9) {
			case 0:
				lifetime := time.Duration(1+draw("lifetime", 200)) * time.Second
				register(t, nodes[at], "k", token, lifetime)
				register(t, one, "k", token, lifetime)
				a.Forget("k") // Otherwise the previous lifetime may stay cached for five seconds.
				b.Forget("k")
			case 1, 2:
				c.advance(time.Duration(draw("ms", 6000)) * time.Millisecond)
			case 3:
				tags := revoke(t, nodes[at], "k", token)
				revoke(t, one, "k", token)
				if draw("notified", 1) == 1 {
					nodes[1-at].Forget("k", tags...)
				} else {
					unnotified[fmt.Sprint(1-at, token)] = c.Now()
				}
			default:
				_, got := nodes[at].Check(t.Context(), "k", token)
				_, want := one.Check(t.Context(), "k", token)
				since, wasRevoked := unnotified[fmt.Sprint(at, token)]
				if (got == nil) != (want == nil) && !(got == nil && wasRevoked && c.Now().Sub(since) < auth.CacheTime) {
					r.Fatalf("Check(%q) at node %d = %v, want %v", token, at, got, want)
				}
			}
		}
	})
}

func TestUseAndRevokeAtDifferentNodes(t *testing.T) {
	t.Parallel()
	a, b, _, c := newTwoNodes(t)
	for i := range 50 {
		token := fmt.Sprint("t", i)
		register(t, b, "k", token, time.Hour)
		c.advance(30 * time.Minute)
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() { a.Check(t.Context(), "k", token) })
		}
		wg.Go(func() { a.Forget("k", revoke(t, b, "k", token)...) })
		wg.Wait()
		if _, err := a.Check(t.Context(), "k", token); err == nil {
			t.Fatalf("token %d is valid after it was revoked and forgotten, want it refused", i)
		}
	}
}

// acceptAllStore is a store in which every token is valid.
type acceptAllStore struct {
	auth.Store
	now func() time.Time
}

func (e acceptAllStore) Token(context.Context, string, [32]byte) (time.Duration, time.Time, bool, error) {
	return auth.DefaultLifetime, e.now().Add(auth.DefaultLifetime), true, nil
}

// Without a bound, checking 200,000 tokens of the longest keys within five seconds would use 80 MB.
func TestCacheIsBounded(t *testing.T) {
	testenv.RepetitionWithRace(t)
	c := &fakeClock{now: time.Now()}
	tokens := auth.NewSharedTokens(acceptAllStore{now: c.Now}, c.Now, nil)
	before := heapBytes()
	for i := range 200_000 {
		key := fmt.Sprintf("%0255d", i)
		wantCheck(t, tokens, key, "a", nil)
		if i%1000 == 0 {
			wantCheck(t, tokens, key, "a", nil)
		}
	}
	if grown := heapBytes() - before; grown > 16<<20 {
		t.Errorf("the heap grew by %d bytes, want at most 16 MiB", grown)
	}
	if n := tokens.CachedChecks(); n != 200 {
		t.Errorf("CachedChecks() = %d, want the 200 repeated checks", n)
	}
	wantCheck(t, tokens, strings.Repeat("x", 255), "a", nil)
}

func heapBytes() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func BenchmarkCheckCached(b *testing.B) {
	a, other, _, _ := newTwoNodes(b)
	token := register(b, other, "k", "", 0)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := a.Check(b.Context(), "k", token); err != nil {
			b.Fatal(err)
		}
	}
}
