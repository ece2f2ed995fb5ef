package auth

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/access/jwtkey"
	"gopush/internal/base/sleep"
)

// jwtKeys holds the part of a JWTConfig that Replace can change. A jwtKeys value is never modified:
// Replace creates a new one.
type jwtKeys struct {
	local            []jwtkey.Key  // secrets and public keys
	remote           *jwks         // the identity provider's key set; nil if no URL is configured
	hasPublic        bool          // public keys are configured, even if their set is empty
	maxAge           time.Duration // see JWTConfig.JWKSMaxAge
	audience, issuer string
	userClaim        string
	requiresUser     bool
}

func (k *jwtKeys) hasAny() bool { return len(k.local) > 0 || k.hasPublic || k.remote != nil }

// newKeysOfBoth reads the keys of both verifiers: those of cfg for j itself, and those of
// cfg.Subscriptions for j.separate, which verifies only subscription tokens. Without
// cfg.Subscriptions, the second result has no keys.
func (j *JWT) newKeysOfBoth(cfg JWTConfig) (keys, separate *jwtKeys, err error) {
	if keys, err = j.newKeys(cfg); err != nil {
		return nil, nil, fmt.Errorf("jwt.public_key: %w", err)
	}
	if separate, err = j.separate.newKeys(*cmp.Or(cfg.Subscriptions, &JWTConfig{})); err != nil {
		return nil, nil, fmt.Errorf("subscription_jwt.public_key: %w", err)
	}
	return keys, separate, nil
}

// newKeys reads the keys of cfg. It keeps the fetched keys if the URL has not changed.
func (j *JWT) newKeys(cfg JWTConfig) (*jwtKeys, error) {
	keys := &jwtKeys{
		local:        slices.Concat(jwtkey.FromSecret(cfg.HMACSecret), jwtkey.FromSecret(cfg.OldHMACSecret)),
		hasPublic:    len(cfg.PublicKey) > 0,
		maxAge:       cfg.JWKSMaxAge,
		audience:     cfg.Audience,
		issuer:       cfg.Issuer,
		userClaim:    cfg.UserClaim,
		requiresUser: cfg.RequiresUser,
	}
	if keys.hasPublic {
		set, err := jwtkey.Parse(cfg.PublicKey)
		if err != nil {
			return nil, err
		}
		keys.local = append(keys.local, set.Keys...)
	}
	if cfg.JWKSURL != "" {
		keys.remote = j.keySetAt(cfg.JWKSURL)
	}
	return keys, nil
}

// keySetAt returns the key set that is in use if it has the given URL, and otherwise a new one.
func (j *JWT) keySetAt(url string) *jwks {
	current := j.keys.Load()
	if current != nil && current.remote != nil && current.remote.url == url {
		return current.remote
	}
	return &jwks{url: url, client: j.client, now: j.now, log: j.log, onFetch: j.updateSigners}
}

// Replace switches j to the configuration cfg. After an error, nothing has changed. Calls of
// Replace must not overlap.
//
// If the URL of the key set is new, Replace fetches the set before it switches, which may take some
// seconds. Clients whose signing keys are in both the old and the new set thus stay connected. If
// the URL is unchanged, Run fetches the set again soon.
func (j *JWT) Replace(ctx context.Context, cfg JWTConfig) error {
	keys, separateKeys, err := j.newKeysOfBoth(cfg)
	if err != nil {
		return err
	}
	j.prefetch(ctx, keys)
	j.separate.prefetch(ctx, separateKeys)
	j.use(keys)
	j.separate.use(separateKeys)
	return nil
}

// prefetch fetches the key set of keys if its URL is new, and otherwise marks the set as outdated.
func (j *JWT) prefetch(ctx context.Context, keys *jwtKeys) {
	if keys.remote == nil {
		return
	}
	if keys.remote == j.keys.Load().remote {
		keys.remote.invalidate()
	} else {
		keys.remote.refresh(ctx, 0) // The interval 0 makes the fetch due now.
	}
}

func (j *JWT) use(keys *jwtKeys) {
	j.keys.Store(keys)
	j.updateSigners()
}

// Run keeps the key set up to date until ctx ends, so that a withdrawn key is noticed even if no
// client connects.
func (j *JWT) Run(ctx context.Context) {
	for range sleep.NowAndTicks(ctx, time.Second) {
		j.refreshIfDue(ctx)
		j.separate.refreshIfDue(ctx)
	}
}

func (j *JWT) refreshIfDue(ctx context.Context) {
	keys := j.keys.Load()
	if keys.remote == nil {
		return
	}
	interval := keys.refreshInterval()
	if keys.remote.problem() != nil {
		interval = min(interval, jwksRetryInterval)
	}
	keys.remote.refresh(ctx, interval)
	j.updateSigners() // the set may have reached its age limit
}

// refreshInterval returns how often the key set is fetched. That is at least three times within
// maxAge, which leaves time for another attempt before the set reaches its age limit.
func (k *jwtKeys) refreshInterval() time.Duration {
	if k.maxAge == 0 {
		return jwksRefreshInterval
	}
	return min(jwksRefreshInterval, k.maxAge/3)
}

// KeySetProblem returns why the key set cannot be fetched or has no usable key, or nil.
func (j *JWT) KeySetProblem() error {
	if err := j.separate.keys.Load().problem(); err != nil {
		return fmt.Errorf("subscription_jwt: %w", err)
	}
	return j.keys.Load().problem()
}

func (k *jwtKeys) problem() error {
	if k.remote == nil {
		return nil
	}
	err := k.remote.problem()
	if _, tooOld := k.remote.keys(k.maxAge); err != nil && tooOld {
		return fmt.Errorf("%w; the last keys are older than jwt.jwks_max_age and no longer accepted", err)
	}
	return err
}

// KeySetRisks returns warnings about the security of the identity provider's keys, one sentence
// each.
func (j *JWT) KeySetRisks() (risks []string) {
	for _, keys := range []*jwtKeys{j.keys.Load(), j.separate.keys.Load()} {
		if keys.remote != nil {
			risks = append(risks, keys.remote.risks()...)
		}
	}
	return risks
}

// findKey returns the key that signed t. If no accepted key did, the first matching row gives the
// error:
//
//	a withdrawn key has signed t               ErrWithdrawn
//	the provider's key set may be out of date  ErrKeySet
//	any other case                             see jws.refusalError
func (j *JWT) findKey(ctx context.Context, t *jws) (jwtkey.Key, error) {
	keys := j.keys.Load()
	if key, ok := t.findSigningKey(keys.local); ok {
		return key, nil
	}

	var remote remoteSearch
	if keys.remote != nil && !t.isSymmetric() {
		remote = keys.searchRemote(ctx, t)
	}
	if remote.isFound {
		return remote.key, nil
	}

	if _, ok := t.findSigningKey(j.signers.withdrawnKeys()); ok {
		return jwtkey.Key{}, ErrWithdrawn
	}
	if remote.outdated != nil {
		return jwtkey.Key{}, fmt.Errorf("%w: %w", ErrKeySet, remote.outdated)
	}
	return jwtkey.Key{}, t.refusalError(slices.Concat(keys.local, remote.tried))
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
func (k *jwtKeys) searchRemote(ctx context.Context, t *jws) remoteSearch {
	// Usually Run has already refreshed the set, and this call does nothing.
	isJustFetched := k.remote.refresh(context.WithoutCancel(ctx), k.refreshInterval())
	tried := k.remote.usableKeys(k.maxAge)
	if key, ok := t.findSigningKey(tried); ok {
		return remoteSearch{isFound: true, key: key}
	}

	var refreshErr error
	if !isJustFetched {
		refreshErr = k.remote.refreshFor(ctx, t)
		tried = k.remote.usableKeys(k.maxAge)
		if key, ok := t.findSigningKey(tried); ok {
			return remoteSearch{isFound: true, key: key}
		}
	}
	return remoteSearch{tried: tried, outdated: cmp.Or(k.remote.lastFailure(), refreshErr)}
}

// updateSigners withdraws the signers whose tokens are invalid with the current signing keys,
// issuer and audience. If it has withdrawn any, it calls JWTConfig.OnWithdraw.
func (j *JWT) updateSigners() {
	withdrew := j.signers.update(j.keys.Load)
	if withdrew && j.onWithdraw != nil {
		j.onWithdraw()
	}
}
