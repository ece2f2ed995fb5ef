package node

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/access/auth"
	"gopush/internal/admin/health"
	"gopush/internal/base/sleep"
	"gopush/internal/config"
)

// jwtKeys owns the verifier of JWTs and keeps its verification keys up to date. The key files are
// read again when they change. If the new content cannot be used, the previous verification keys
// stay in use.
type jwtKeys struct {
	verifier *auth.JWT
	log      *slog.Logger
	state    atomic.Pointer[jwtState]

	mu       sync.Mutex     // held while the verification keys are replaced; guards the fields below
	cfg      *config.Config // the configuration that names the key files
	lastSeen jwtStamps      // metadata of the key files at the last check
	lastRead jwtStamps      // metadata of the key files at the last attempt to read them
}

// jwtStamps holds the metadata of the files that config.Config.JWTFiles names.
type jwtStamps [2][3]fileStamp

func statJWTFiles(cfg *config.Config) jwtStamps {
	files := cfg.JWTFiles()
	return jwtStamps{statFiles(files[0]), statFiles(files[1])}
}

func (a jwtStamps) equal(b jwtStamps) bool { return equalStamps(a[0], b[0]) && equalStamps(a[1], b[1]) }

// jwtState holds what the node's status reports about the keys for JWTs. A jwtState value is never
// modified after it is created.
type jwtState struct {
	since    time.Time       // when the verification keys were last replaced
	warnings config.Mistakes // warnings about the verification keys in use
	err      error           // why the current key files cannot be used, or nil
}

// reload switches to the verification keys that cfg specifies. If it returns an error, the previous
// keys stay in use.
func (k *jwtKeys) reload(ctx context.Context, cfg *config.Config) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.reloadLocked(ctx, cfg)
}

// reloadLocked is like reload, but the caller holds k.mu.
func (k *jwtKeys) reloadLocked(ctx context.Context, cfg *config.Config) error {
	stamps := statJWTFiles(cfg)
	all, subscriptions, err := cfg.ReadJWTSettings()
	if err != nil {
		return err
	}
	next := newJWTConfig(cfg, all)
	next.RequiresUser, next.Subscriptions = cfg.JWTRequireUser, new(newJWTConfig(cfg, subscriptions))
	if err := k.verifier.Replace(ctx, next); err != nil {
		return err
	}
	k.cfg, k.lastSeen, k.lastRead = cfg, stamps, stamps
	k.state.Store(&jwtState{since: time.Now(), warnings: cfg.AccessWarnings()})
	return nil
}

func newJWTConfig(cfg *config.Config, s config.JWTSettings) auth.JWTConfig {
	return auth.JWTConfig{
		HMACSecret: s.Secret, OldHMACSecret: s.OldSecret, PublicKey: s.PublicKey, JWKSURL: s.JWKSURL, JWKSMaxAge: time.Duration(cfg.JWKSMaxAge),
		Audience: s.Audience, Issuer: s.Issuer, UserClaim: s.UserClaim,
	}
}

// watchFiles checks the files with JWT verification keys for changes until ctx ends.
func (k *jwtKeys) watchFiles(ctx context.Context) {
	for range sleep.Ticks(ctx, filePollInterval) {
		k.checkFiles(ctx)
	}
}

// checkFiles reads the files with JWT verification keys again if they have changed. It waits until
// the files are the same at two checks in a row, because a half-written file may lack a
// verification key that is still valid.
func (k *jwtKeys) checkFiles(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := statJWTFiles(k.cfg)
	stable := now.equal(k.lastSeen)
	if k.lastSeen = now; !stable || now.equal(k.lastRead) {
		return
	}
	k.lastRead = now
	if err := k.reloadLocked(ctx, k.cfg); err != nil {
		failed := *k.state.Load()
		failed.err = err
		k.state.Store(&failed)
		k.log.Error("a file with keys for JWTs has changed and cannot be used; the previous keys stay in use", "err", err)
		return
	}
	k.log.Info("keys for JWTs read again")
	for _, warning := range k.state.Load().warnings {
		k.log.Warn(warning.Text, "setting", warning.Setting)
	}
}

// err returns an error if a changed key file or the JWK Set at jwt.jwks_url cannot be used.
func (k *jwtKeys) err() error {
	if err := k.state.Load().err; err != nil {
		return err
	}
	return k.verifier.KeySetProblem()
}

// risks returns the warnings about JWT settings as problems for GET /v1/status.
func (k *jwtKeys) risks() (problems []health.Problem) {
	state := k.state.Load()
	add := func(setting, warning string) {
		at := strings.LastIndex(warning, "; ")
		risk, advice := warning[:at], warning[at+len("; "):]
		problems = append(problems, health.RiskySetting(state.since, setting, risk, strings.ToUpper(advice[:1])+advice[1:]+"."))
	}
	for _, warning := range state.warnings {
		add(warning.Setting, warning.Text)
	}
	for _, warning := range k.verifier.KeySetRisks() {
		add("jwt.jwks_url", warning)
	}
	return problems
}

// register registers the metric that shows whether updating the JWT verification keys is failing.
func (k *jwtKeys) register(reg prometheus.Registerer) {
	registerFlag(reg, "gopush_jwt_keys_failing",
		"1 if the keys for verifying JWTs cannot be updated, otherwise 0. Either jwt.jwks_url is unreachable or has no usable key, or a changed key file is invalid.",
		func() bool { return k.err() != nil })
}
