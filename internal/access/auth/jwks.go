package auth

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"gopush/internal/access/jwtkey"
	"gopush/internal/base/outbound"
)

const (
	// how often the key set is fetched, to detect withdrawn keys
	jwksRefreshInterval = 10 * time.Minute
	// how often it is fetched while it is unavailable or empty
	jwksRetryInterval = 10 * time.Second
	jwksTimeout       = 3 * time.Second // timeout of one fetch; clients wait 5 s for a reply
	maxJWKSBytes      = 1 << 20

	// Anybody can send tokens that match no known public key, and each of them could cause a fetch.
	// These fetches are limited to jwksBurst in a row, and then to one per jwksPause.
	jwksBurst = 3
	jwksPause = 5 * time.Second

	// maxMisses is the maximum number of entries in jwks.misses, which remembers tokens that match
	// no known public key. When the map is full, it is emptied.
	maxMisses = 4096
)

// jwks has the public keys that an identity provider publishes (RFC 7517). Every response that is
// a key set replaces them, even an empty one. After a failed fetch, the known keys stay.
type jwks struct {
	url     string // never changes, like the next four fields
	client  *http.Client
	now     func() time.Time
	log     *slog.Logger
	onFetch func() // called after each fetch, before the callers that wait for it continue

	mu             sync.Mutex
	set            jwtkey.Set
	fetchedAt      time.Time     // when the key set was last fetched successfully
	triedAt        time.Time     // when the last fetch began; zero if the next one is due at once
	lastErr        error         // error of the last fetch
	fetching       chan struct{} // closed when the fetch in progress ends; nil if there is none
	fetchesStarted uint64        // number of fetches that have begun
	fetchesEnded   uint64        // number of fetches that have ended
	// rateLimitTime limits the fetches that tokens cause. Each of these fetches advances it by
	// jwksPause, and none may start while it is too far in the future.
	rateLimitTime time.Time

	// misses remembers the tokens that no known key has signed. It maps the hash of each token to
	// the value that fetchesStarted had when the token was first seen.
	misses map[[sha256.Size]byte]uint64
}

// secureClient returns a copy of client, which may be nil. The copy refuses redirects from HTTPS
// to anything else, and more than three redirects.
func secureClient(client *http.Client) *http.Client {
	if client == nil {
		client = outbound.NewClient(outbound.Config{UseProxy: true, AcceptGzip: true})
	}
	const maxRedirects = 3
	secure := *client
	secure.CheckRedirect = func(next *http.Request, via []*http.Request) error {
		switch {
		case len(via) > maxRedirects:
			return errors.New("too many redirects")
		case via[0].URL.Scheme == "https" && next.URL.Scheme != "https":
			return errors.New("a redirect from HTTPS to HTTP is refused")
		}
		return nil
	}
	return &secure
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

var errRateLimited = errors.New("no known key has signed the token, and the keys were fetched just now: try again in some seconds")

// refreshFor is called when the token t matches no known public key. It starts a fetch if the rate
// limit allows that, or waits for the fetch in progress. It returns nil if a fetch has ended since
// the token was first seen, even a failed one; see lastFailure. Otherwise it returns errRateLimited
// or the error of ctx, and the token may be valid although no known key matches.
func (s *jwks) refreshFor(ctx context.Context, t *jws) error {
	hash := sha256.Sum256(append([]byte(t.signed), t.signature...))

	s.mu.Lock()
	// Fetches never overlap. So if more have ended than had begun at the first miss, a whole fetch
	// has taken place since then.
	startedBeforeMiss := s.noteMiss(hash)
	isFetchedSinceMiss := s.fetchesEnded > startedBeforeMiss
	inProgress := s.fetching
	startsFetch := inProgress == nil && s.passRateLimit()
	if startsFetch {
		s.markFetchStarted()
	}
	s.mu.Unlock()

	switch {
	case startsFetch:
		// Ignore cancellation, because other clients wait for this fetch too.
		s.fetch(context.WithoutCancel(ctx))
	case inProgress != nil:
		select {
		case <-inProgress:
		case <-ctx.Done():
			return fmt.Errorf("%s does not answer: %w", jwtkey.RedactURL(s.url), ctx.Err())
		}
	case !isFetchedSinceMiss:
		return errRateLimited
	}
	return nil
}

// noteMiss remembers the hash of a token that no known key has signed. It returns the number of
// fetches that had begun when the token was first seen. The caller holds s.mu.
func (s *jwks) noteMiss(hash [sha256.Size]byte) uint64 {
	if fetches, isKnown := s.misses[hash]; isKnown {
		return fetches
	}
	if s.misses == nil || len(s.misses) == maxMisses {
		s.misses = map[[sha256.Size]byte]uint64{}
	}
	s.misses[hash] = s.fetchesStarted
	return s.fetchesStarted
}

// passRateLimit counts a fetch that a token causes, unless the rate limit forbids that fetch. It
// reports whether it did. The caller holds s.mu.
func (s *jwks) passRateLimit() bool {
	now := s.now()
	// Each recent fetch has put rateLimitTime one jwksPause further ahead. With this fetch, there
	// may be at most jwksBurst of them.
	if s.rateLimitTime.Sub(now) > (jwksBurst-1)*jwksPause {
		return false
	}
	if s.rateLimitTime.Before(now) {
		s.rateLimitTime = now
	}
	s.rateLimitTime = s.rateLimitTime.Add(jwksPause)
	return true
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

	s.mu.Lock()
	before := s.set
	wasFailing := s.lastErr != nil
	isFirst := s.fetchesEnded == 0
	s.lastErr = err
	if err == nil {
		s.set, s.fetchedAt = set, s.now()
	}
	s.mu.Unlock()

	// The fetch counts as in progress until onFetch has returned, so that the waiting callers see
	// its effects. The lock must be free meanwhile, because onFetch reads the keys.
	s.onFetch()

	s.mu.Lock()
	close(s.fetching)
	s.fetching = nil
	s.fetchesEnded++
	s.mu.Unlock()

	if ctx.Err() != nil {
		return // The node is stopping.
	}
	if err != nil {
		if !wasFailing {
			s.log.Warn("the keys of jwt.jwks_url cannot be fetched", "err", err)
		}
		return
	}
	isSameSet := sameKeys(set.Keys, before.Keys) && slices.Equal(set.Risks, before.Risks)
	if isFirst || wasFailing || !isSameSet {
		s.logSet(&set)
	}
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

// download returns the published set. Its errors do not contain the URL, which may have a secret.
func (s *jwks) download(ctx context.Context) (jwtkey.Set, error) {
	ctx, cancel := context.WithTimeout(ctx, jwksTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, http.NoBody)
	if err != nil {
		return jwtkey.Set{}, errors.New("the URL is invalid")
	}
	request.Header.Set("Accept", "application/jwk-set+json, application/json, */*;q=0.1")
	response, err := s.client.Do(request)
	if err != nil {
		return jwtkey.Set{}, outbound.WithoutURL(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return jwtkey.Set{}, fmt.Errorf("the server answers with status %d", response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxJWKSBytes+1))
	if err != nil {
		return jwtkey.Set{}, err
	}
	if len(body) > maxJWKSBytes {
		return jwtkey.Set{}, fmt.Errorf("the response has more than %d bytes", maxJWKSBytes)
	}
	return jwtkey.ParseSet(body)
}
