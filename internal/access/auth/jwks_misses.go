package auth

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"gopush/internal/access/jwtkey"
)

// A miss is a token that no known public key has signed. The provider may have a new key, so a miss
// causes a fetch. But anybody can send such tokens, so these fetches are limited.
//
// A miss is refused for good only if a fetch that began after the token was first seen has not
// brought its key. As long as the limit allows it, even a repeated miss causes a fetch. While the
// limit forbids that, a miss without such a fetch fails with an error that asks the client to
// retry.

var errRateLimited = errors.New("no known key has signed the token, and the keys were fetched just now: try again in some seconds")

var errEarlierFetch = errors.New("the keys were requested before the token was seen")

// refreshFor is called when the token t is a miss. It starts a fetch if the rate limit allows that,
// or waits for the fetch in progress. The caller then tries the keys again. If still none matches,
// the result says what to do:
//
//	nil                           A fetch that began after the token was first seen has ended.
//	                              Refuse the token for good, unless lastFailure reports an error.
//	errEarlierFetch               The awaited fetch had begun before that. Call refreshFor again.
//	errRateLimited, error of ctx  The token may be valid, so its client should try again.
func (s *jwks) refreshFor(ctx context.Context, t *jws) error {
	hash := sha256.Sum256(append([]byte(t.signed), t.signature...))

	s.mu.Lock()
	firstFetchAfterMiss := s.misses.note(hash, s.fetchesStarted+1)
	isFetchedSinceMiss := s.fetchesEnded >= firstFetchAfterMiss
	isLatestFetchEarlier := s.fetchesStarted < firstFetchAfterMiss
	inProgress := s.fetching
	startsFetch := false
	if inProgress == nil {
		startsFetch = s.limit.take(s.now())
	}
	if startsFetch {
		s.markFetchStarted()
	}
	s.mu.Unlock()

	switch {
	case startsFetch:
		// Ignore cancellation, because other clients wait for this fetch too.
		s.fetch(context.WithoutCancel(ctx))
		return nil
	case inProgress != nil:
		if err := s.awaitFetch(ctx, inProgress); err != nil {
			return err
		}
		if isLatestFetchEarlier {
			return errEarlierFetch
		}
		return nil
	case isFetchedSinceMiss:
		return nil
	}
	return errRateLimited
}

func (s *jwks) awaitFetch(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s does not answer: %w", jwtkey.RedactURL(s.url), ctx.Err())
	}
}

// misses maps the hash of each miss to the number of the first fetch that began after the token was
// first seen. If that fetch has not brought the token's key, the provider does not have the key.
type misses map[[sha256.Size]byte]uint64

// maxMisses is the number of misses at which the map is emptied.
const maxMisses = 4096

// note records a miss, and returns the number of the first fetch after it. For a new miss, that is
// nextFetch.
func (m *misses) note(hash [sha256.Size]byte, nextFetch uint64) uint64 {
	if fetch, isKnown := (*m)[hash]; isKnown {
		return fetch
	}
	if *m == nil || len(*m) == maxMisses {
		*m = misses{}
	}
	(*m)[hash] = nextFetch
	return nextFetch
}

// Misses may cause jwksBurst fetches in a row, and then one per jwksPause.
const (
	jwksBurst = 3
	jwksPause = 5 * time.Second
)

// fetchLimit is a leaky bucket that holds jwksBurst fetches, and loses one in each jwksPause. The
// zero value is empty.
type fetchLimit struct {
	emptyAt time.Time // when the bucket will have drained
}

// take adds a fetch to the bucket if there is room, and reports whether it did.
func (l *fetchLimit) take(now time.Time) bool {
	level := max(l.emptyAt.Sub(now), 0)
	if level+jwksPause > jwksBurst*jwksPause {
		return false
	}
	l.emptyAt = now.Add(level + jwksPause)
	return true
}
