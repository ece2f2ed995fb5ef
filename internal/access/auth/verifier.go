package auth

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/access/jwtkey"
	"gopush/internal/base/pace"
	"gopush/internal/message"
)

// A verifier checks tokens with one group of settings, such as jwt or subscription_jwt: their
// signing keys, issuer and audience. It is safe for concurrent use.
//
// A connection outlives the check of its token, and the settings may change meanwhile. So the
// verifier gives each origin of tokens (a signing key, algorithm, issuer and audience) a number,
// the Signer, which the connection keeps. When the settings no longer accept an origin, its Signer
// is withdrawn, and with it all its tokens.
type verifier struct {
	// newVerifier sets these fields, and they never change.
	now        func() time.Time
	client     *http.Client
	log        *slog.Logger
	onWithdraw func() // may be nil

	settings atomic.Pointer[jwtSettings]
	// Whenever the settings or their fetched key set change, updateSigners makes signers follow.
	signers  signers
	mistakes pace.Causes // limits the log lines about wrong claims
}

// newVerifier returns a verifier that assigns the Signers above signerBase. It has no settings
// until use is called.
func newVerifier(cfg JWTConfig, signerBase message.Signer) *verifier {
	return &verifier{
		now:        cfg.Now,
		client:     secureClient(cfg.Client),
		log:        cfg.Log,
		onWithdraw: cfg.OnWithdraw,
		signers:    signers{last: signerBase},
	}
}

// verify checks the signature of a token, and its claims nbf, iat, iss and aud. It does not check
// whether the token has expired.
func (v *verifier) verify(ctx context.Context, token string) (*claims, message.Signer, error) {
	t, err := parseJWS(token)
	if err != nil {
		return nil, 0, err
	}
	key, err := v.findKey(ctx, t)
	if err != nil {
		return nil, 0, err
	}

	c, err := parseClaims(t.payload, v.settings.Load().userClaim)
	if err != nil {
		return nil, 0, err
	}
	for _, cause := range c.mistakes {
		if v.mistakes.Allow(cause) {
			v.log.Warn("wrong claim in a JWT", "cause", cause)
		}
	}
	if err := c.checkStart(v.now()); err != nil {
		return nil, 0, err
	}

	// Only an accepted issuer and audience get a Signer, so this checks iss and aud.
	signer, err := v.findSigner(&origin{key: key.Fingerprint, algorithm: t.algorithm, issuer: string(c.Issuer), audience: c.Audience})
	if err != nil {
		return nil, 0, err
	}
	return c, signer, nil
}

// findKey returns the key that signed t. If no accepted key did, the first matching row gives the
// error:
//
//	a withdrawn key has signed t               ErrWithdrawn
//	the provider's key set may be out of date  ErrKeySet
//	any other case                             see jws.refusalError
func (v *verifier) findKey(ctx context.Context, t *jws) (jwtkey.Key, error) {
	settings := v.settings.Load()
	if key, ok := t.findSigningKey(settings.local); ok {
		return key, nil
	}

	var remote remoteSearch
	if settings.remote != nil && !t.isSymmetric() {
		remote = settings.searchRemote(ctx, t)
	}
	if remote.isFound {
		return remote.key, nil
	}

	if _, ok := t.findSigningKey(v.signers.withdrawnKeys()); ok {
		return jwtkey.Key{}, ErrWithdrawn
	}
	if remote.outdated != nil {
		return jwtkey.Key{}, fmt.Errorf("%w: %w", ErrKeySet, remote.outdated)
	}
	return jwtkey.Key{}, t.refusalError(slices.Concat(settings.local, remote.tried))
}

// findSigner returns the Signer for the tokens of an origin, or why they are not accepted.
func (v *verifier) findSigner(from *origin) (message.Signer, error) {
	signer, err := v.signers.signerFor(from)
	if !errors.Is(err, ErrWithdrawn) {
		return signer, err
	}

	// The signing key may have been added a moment ago, so that v.signers does not have it yet.
	v.updateSigners()
	return v.signers.signerFor(from)
}

// readSettings reads the settings in cfg. It keeps the fetched keys if the URL has not changed.
func (v *verifier) readSettings(cfg JWTConfig) (*jwtSettings, error) {
	settings := &jwtSettings{
		local:        slices.Concat(jwtkey.FromSecret(cfg.HMACSecret), jwtkey.FromSecret(cfg.OldHMACSecret)),
		hasPublic:    len(cfg.PublicKey) > 0,
		maxAge:       cfg.JWKSMaxAge,
		audience:     cfg.Audience,
		issuer:       cfg.Issuer,
		userClaim:    cfg.UserClaim,
		requiresUser: cfg.RequiresUser,
	}
	if settings.hasPublic {
		set, err := jwtkey.Parse(cfg.PublicKey)
		if err != nil {
			return nil, err
		}
		settings.local = append(settings.local, set.Keys...)
	}
	if cfg.JWKSURL != "" {
		settings.remote = v.keySetAt(cfg.JWKSURL)
	}
	return settings, nil
}

// keySetAt returns the key set that is in use if it has the given URL, and otherwise a new one.
func (v *verifier) keySetAt(url string) *jwks {
	current := v.settings.Load()
	if current != nil && current.remote != nil && current.remote.url == url {
		return current.remote
	}
	return &jwks{url: url, client: v.client, now: v.now, log: v.log, onFetch: v.updateSigners}
}

// prefetch prepares the switch to new settings. It fetches their key set if its URL is new, and
// otherwise marks the set as outdated.
func (v *verifier) prefetch(ctx context.Context, settings *jwtSettings) {
	if settings.remote == nil {
		return
	}
	if settings.remote == v.settings.Load().remote {
		settings.remote.invalidate()
	} else {
		settings.remote.refresh(ctx, 0) // The interval 0 makes the fetch due now.
	}
}

// use switches to the given settings.
func (v *verifier) use(settings *jwtSettings) {
	v.settings.Store(settings)
	v.updateSigners()
}

// refreshIfDue makes the regular fetch of the key set, or the next attempt after a problem.
func (v *verifier) refreshIfDue(ctx context.Context) {
	settings := v.settings.Load()
	if settings.remote == nil {
		return
	}
	interval := settings.refreshInterval()
	if settings.remote.problem() != nil {
		interval = min(interval, jwksRetryInterval)
	}
	settings.remote.refresh(ctx, interval)
	v.updateSigners() // the set may have reached its age limit
}

// updateSigners withdraws the signers whose tokens are invalid with the current signing keys,
// issuer and audience. If it has withdrawn any, it calls JWTConfig.OnWithdraw.
func (v *verifier) updateSigners() {
	withdrew := v.signers.update(v.settings.Load)
	if withdrew && v.onWithdraw != nil {
		v.onWithdraw()
	}
}
