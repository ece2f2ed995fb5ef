package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/access/jwtkey"
)

// jwtSettings holds the part of a JWTConfig that Replace can change. It is never modified: Replace
// creates a new value.
type jwtSettings struct {
	local            []jwtkey.Key  // secrets and public keys
	remote           *jwks         // the identity provider's key set; nil if no URL is configured
	hasPublic        bool          // public keys are configured, even if their set is empty
	maxAge           time.Duration // see JWTConfig.JWKSMaxAge
	audience, issuer string
	userClaim        string
	requiresUser     bool
}

func (s *jwtSettings) hasKeys() bool { return len(s.local) > 0 || s.hasPublic || s.remote != nil }

// refreshInterval returns how often the key set is fetched. That is at least three times within
// maxAge, which leaves time for another attempt before the set reaches its age limit.
func (s *jwtSettings) refreshInterval() time.Duration {
	if s.maxAge == 0 {
		return jwksRefreshInterval
	}
	return min(jwksRefreshInterval, s.maxAge/3)
}

// problem returns why the key set cannot be fetched or has no usable key, or nil.
func (s *jwtSettings) problem() error {
	if s.remote == nil {
		return nil
	}
	err := s.remote.problem()
	if _, tooOld := s.remote.keys(s.maxAge); err != nil && tooOld {
		return fmt.Errorf("%w; the last keys are older than jwt.jwks_max_age and no longer accepted", err)
	}
	return err
}

// remoteSearch is the result of looking for a token's signing key in the provider's key set.
type remoteSearch struct {
	isFound bool
	key     jwtkey.Key

	// These fields are set only if the key was not found.
	tried    []jwtkey.Key
	outdated error // why the provider may have further keys; nil if the set is up to date
}

// searchRemote looks in the provider's key set for the key that signed t. If no key matches, it
// fetches the set again and retries, because the provider may have a new key, even under a known
// key ID.
func (s *jwtSettings) searchRemote(ctx context.Context, t *jws) remoteSearch {
	// Usually Run has already refreshed the set, and this call does nothing.
	isJustFetched := s.remote.refresh(context.WithoutCancel(ctx), s.refreshInterval())
	tried := s.remote.usableKeys(s.maxAge)
	if key, ok := t.findSigningKey(tried); ok {
		return remoteSearch{isFound: true, key: key}
	}

	if isJustFetched {
		return remoteSearch{tried: tried, outdated: s.remote.lastFailure()}
	}

	// A second round follows if the first has waited for a fetch that was too early for a new key.
	// There is none after a failed fetch, so that an outage does not double the client's wait.
	for {
		refreshErr := s.remote.refreshFor(ctx, t)
		tried = s.remote.usableKeys(s.maxAge)
		if key, ok := t.findSigningKey(tried); ok {
			return remoteSearch{isFound: true, key: key}
		}
		outdated := cmp.Or(s.remote.lastFailure(), refreshErr)
		if !errors.Is(outdated, errEarlierFetch) {
			return remoteSearch{tried: tried, outdated: outdated}
		}
	}
}
