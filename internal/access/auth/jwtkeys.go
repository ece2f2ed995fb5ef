package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/access/jwtkey"
	"gopush/internal/base/sleep"
)

// jwtKeys holds the part of a JWTConfig that Replace can change. A jwtKeys value is never modified:
// Replace creates a new one.
type jwtKeys struct {
	local            []jwtkey.Key // secrets and public keys
	remote           *jwks        // the identity provider's key set; nil if no URL is configured
	hasPublic        bool         // public keys are configured, even if their set is empty
	maxAge           time.Duration
	audience, issuer string
	userClaim        string
	requiresUser     bool
}

func (k *jwtKeys) hasAny() bool { return len(k.local) > 0 || k.hasPublic || k.remote != nil }

// newKeyPair reads the keys of cfg, and those of cfg.Subscriptions.
func (j *JWT) newKeyPair(cfg JWTConfig) (keys, separate *jwtKeys, err error) {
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
		local:  slices.Concat(jwtkey.FromSecret(cfg.HMACSecret), jwtkey.FromSecret(cfg.OldHMACSecret)),
		maxAge: cfg.JWKSMaxAge, audience: cfg.Audience, issuer: cfg.Issuer, hasPublic: len(cfg.PublicKey) > 0,
		userClaim: cfg.UserClaim, requiresUser: cfg.RequiresUser,
	}
	if keys.hasPublic {
		set, err := jwtkey.Parse(cfg.PublicKey)
		if err != nil {
			return nil, err
		}
		keys.local = append(keys.local, set.Keys...)
	}
	switch old := j.keys.Load(); {
	case cfg.JWKSURL == "":
	case old != nil && old.remote != nil && old.remote.url == cfg.JWKSURL:
		keys.remote = old.remote
	default:
		keys.remote = &jwks{url: cfg.JWKSURL, client: j.client, now: j.now, log: j.log, onFetch: j.updateSigners}
	}
	return keys, nil
}

// Replace switches j to the configuration cfg. After an error, nothing has changed. Calls of
// Replace must not overlap.
//
// If the URL of the key set is new, Replace fetches the set before it switches, which may take some
// seconds. Clients whose signing keys are in both the old and the new set thus stay connected. If
// the URL is unchanged, Run fetches the set again soon.
func (j *JWT) Replace(ctx context.Context, cfg JWTConfig) error {
	keys, separateKeys, err := j.newKeyPair(cfg)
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
	switch {
	case keys.remote == nil:
	case keys.remote == j.keys.Load().remote:
		keys.remote.invalidate()
	default:
		keys.remote.refresh(ctx, 0)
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

// refreshInterval returns how often the key set is fetched. It leaves time for another attempt
// before the set reaches its age limit.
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

// findKey returns the key that signed t.
func (j *JWT) findKey(ctx context.Context, t *jws) (jwtkey.Key, error) {
	keys := j.keys.Load()
	if key, ok := t.findSigningKey(keys.local); ok {
		return key, nil
	}
	tried := keys.local
	var unavailable error
	if keys.remote != nil && !t.isSymmetric() {
		key, fetched, err := keys.findRemote(ctx, t)
		if err == nil {
			return key, nil
		}
		tried = slices.Concat(tried, fetched)
		if errors.Is(err, ErrKeySet) {
			unavailable = err
		}
	}
	if _, ok := t.findSigningKey(j.signers.withdrawnKeys()); ok {
		return jwtkey.Key{}, ErrWithdrawn
	}
	if unavailable != nil {
		return jwtkey.Key{}, unavailable
	}
	return jwtkey.Key{}, t.refusalError(tried)
}

// findRemote looks in the provider's key set for the key that signed t. If no key matches,
// findRemote fetches the set again and retries, because the provider may have a new key, even under
// a known key ID. If there is still no match, it returns ErrSignature and the keys that it has
// tried. It returns ErrKeySet instead if the set may be out of date.
func (k *jwtKeys) findRemote(ctx context.Context, t *jws) (key jwtkey.Key, tried []jwtkey.Key, err error) {
	// Usually Run has already refreshed the set, and this call does nothing.
	fetched := k.remote.refresh(context.WithoutCancel(ctx), k.refreshInterval())
	tried = k.remote.usableKeys(k.maxAge)
	if key, ok := t.findSigningKey(tried); ok {
		return key, nil, nil
	}
	if !fetched {
		err = k.remote.refreshFor(ctx, t)
		tried = k.remote.usableKeys(k.maxAge)
		if key, ok := t.findSigningKey(tried); ok {
			return key, nil, nil
		}
	}
	if failure := k.remote.lastFailure(); failure != nil {
		err = failure
	}
	if err != nil {
		return key, nil, fmt.Errorf("%w: %w", ErrKeySet, err)
	}
	return key, tried, ErrSignature
}

// updateSigners withdraws the signers whose tokens are invalid with the current signing keys,
// issuer and audience. If it has withdrawn any, it calls JWTConfig.OnWithdraw.
func (j *JWT) updateSigners() {
	if j.signers.update(j.keys.Load) && j.onWithdraw != nil {
		j.onWithdraw()
	}
}
