package auth

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"gopush/internal/access/jwtkey"
)

const (
	// how often the key set is fetched, to detect withdrawn keys
	jwksRefreshInterval = 10 * time.Minute
	// how often it is fetched while it is unavailable or empty
	jwksRetryInterval = 10 * time.Second
)

// jwks has the public keys that an identity provider publishes (RFC 7517). Every response that is
// a key set replaces them, even an empty one. After a failed fetch, the known keys stay.
type jwks struct {
	url     string // never changes, like the next four fields
	client  *http.Client
	now     func() time.Time
	log     *slog.Logger
	onFetch func() // called after each fetch, before the callers that wait for it continue

	mu        sync.Mutex // guards all following fields
	set       jwtkey.Set
	fetchedAt time.Time // when the key set was last fetched successfully
	triedAt   time.Time // when the last fetch began; zero if the next one is due now
	lastErr   error     // error of the last fetch

	// Fetches never overlap, so fetchesStarted exceeds fetchesEnded by at most 1.
	fetching       chan struct{} // closed when the fetch in progress ends; nil if there is none
	fetchesStarted uint64
	fetchesEnded   uint64

	// These fields are for the fetches that unknown tokens cause; see refreshFor.
	misses misses
	limit  fetchLimit
}

// keys returns the public keys from the last successful fetch, even if they are too old to use.
// They are too old if the latest fetch failed and their age has reached maxAge. A maxAge of 0 means
// no limit.
func (s *jwks) keys(maxAge time.Duration) (keys []jwtkey.Key, tooOld bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	canAge := maxAge > 0 && len(s.set.Keys) > 0
	isFailing := s.lastErr != nil
	return s.set.Keys, canAge && isFailing && s.now().Sub(s.fetchedAt) >= maxAge
}

// usableKeys returns the fetched public keys, or nil if they are too old (see jwks.keys).
func (s *jwks) usableKeys(maxAge time.Duration) []jwtkey.Key {
	if keys, tooOld := s.keys(maxAge); !tooOld {
		return keys
	}
	return nil
}

func (s *jwks) risks() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.set.Risks
}

// lastFailure returns the error of the last fetch.
func (s *jwks) lastFailure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastErr
}

// problem returns the error of the last fetch. If that fetch succeeded but the set has no usable
// key, problem returns an error that says why. Otherwise it returns nil.
func (s *jwks) problem() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lastErr != nil || s.fetchesEnded == 0 {
		return s.lastErr
	}
	if err := s.set.CheckNotEmpty(); err != nil {
		return fmt.Errorf("%s: %w", jwtkey.RedactURL(s.url), err)
	}
	return nil
}

// invalidate makes the next regular fetch due at once.
func (s *jwks) invalidate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.triedAt = time.Time{}
}

// refresh fetches the set if no fetch has begun within interval, and reports whether it did.
func (s *jwks) refresh(ctx context.Context, interval time.Duration) bool {
	s.mu.Lock()
	due := s.fetching == nil && s.now().Sub(s.triedAt) >= interval
	if due {
		s.markFetchStarted()
	}
	s.mu.Unlock()
	if due {
		s.fetch(ctx)
	}
	return due
}

// markFetchStarted records the start of a fetch. The caller holds s.mu, and calls fetch after
// releasing it.
func (s *jwks) markFetchStarted() {
	s.triedAt, s.fetching = s.now(), make(chan struct{})
	s.fetchesStarted++
}

// fetch downloads and stores the set, calls onFetch, wakes the callers that wait for the fetch, and
// logs what has changed. The caller must have called markFetchStarted.
func (s *jwks) fetch(ctx context.Context) {
	set, err := s.download(ctx)
	if err != nil {
		err = fmt.Errorf("%s: %w", jwtkey.RedactURL(s.url), err)
	}
	isNews := s.storeResult(set, err)

	// The fetch counts as in progress until onFetch has returned, so that the waiting callers see
	// its effects. The lock must be free meanwhile, because onFetch reads the keys.
	s.onFetch()
	s.markFetchEnded()

	isStopping := ctx.Err() != nil
	if !isNews || isStopping {
		return
	}
	if err != nil {
		s.log.Warn("the keys of jwt.jwks_url cannot be fetched", "err", err)
	} else {
		s.logSet(&set)
	}
}

// storeResult records the result of a download, and reports whether it differs from the previous
// result. All failures count as the same result.
func (s *jwks) storeResult(set jwtkey.Set, err error) (isNews bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasFailing := s.lastErr != nil
	s.lastErr = err
	if err != nil {
		return !wasFailing
	}

	isFirst := s.fetchesEnded == 0
	isSameSet := sameKeys(set.Keys, s.set.Keys) && slices.Equal(set.Risks, s.set.Risks)
	s.set, s.fetchedAt = set, s.now()
	return isFirst || wasFailing || !isSameSet
}

// markFetchEnded records the end of a fetch, and wakes the callers that wait for it.
func (s *jwks) markFetchEnded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.fetching)
	s.fetching = nil
	s.fetchesEnded++
}

func (s *jwks) logSet(set *jwtkey.Set) {
	if err := set.CheckNotEmpty(); err != nil {
		s.log.Warn("jwt.jwks_url has no usable key, so the tokens of the provider are refused", "err", err)
	} else {
		s.log.Info("keys of jwt.jwks_url fetched", "keys", len(set.Keys), "skipped", set.Skipped)
	}
	for _, risk := range set.Risks {
		s.log.Warn(risk, "setting", "jwt.jwks_url")
	}
}
