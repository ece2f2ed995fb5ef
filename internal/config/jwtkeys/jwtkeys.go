// Package jwtkeys reads the keys for JWTs that the settings name. The key files are read again when
// they change. If the new content cannot be used, the previous verification keys stay in use.
package jwtkeys

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/base/filewatch"
	"gopush/internal/base/sleep"
	"gopush/internal/config"
)

// Loader keeps the verification keys of a verifier up to date. Call Reload before any other method.
type Loader struct {
	Verifier *auth.JWT
	Log      *slog.Logger
	// OnUse, if not nil, is called with the two sections whenever their keys have been read and are
	// in use.
	OnUse func(all, subscriptions config.JWTSettings)

	state atomic.Pointer[jwtState]

	mu    sync.Mutex     // held while the verification keys are replaced; guards the fields below
	cfg   *config.Config // the configuration that names the key files
	watch filewatch.Watch
}

// jwtState holds what the node's status reports about the keys for JWTs. A jwtState value is never
// modified after it is created.
type jwtState struct {
	since    time.Time       // when the verification keys were last replaced
	warnings config.Mistakes // warnings about the verification keys in use
	err      error           // why the current key files cannot be used, or nil
}

// Reload switches to the verification keys that cfg specifies. If it returns an error, the previous
// keys stay in use.
func (k *Loader) Reload(ctx context.Context, cfg *config.Config) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.reloadLocked(ctx, cfg)
}

// reloadLocked is like Reload, but the caller holds k.mu.
func (k *Loader) reloadLocked(ctx context.Context, cfg *config.Config) error {
	files := cfg.JWTFiles()
	watch := filewatch.Start(slices.Concat(files[0][:], files[1][:])...)
	all, subscriptions, err := cfg.ReadJWTSettings()
	if err != nil {
		return err
	}
	next := newJWTConfig(cfg, all)
	next.RequiresUser, next.Subscriptions = cfg.JWTRequireUser, new(newJWTConfig(cfg, subscriptions))
	if err := k.Verifier.Replace(ctx, next); err != nil {
		return err
	}
	k.cfg, k.watch = cfg, watch
	if k.OnUse != nil {
		k.OnUse(all, subscriptions)
	}
	k.state.Store(&jwtState{since: time.Now(), warnings: cfg.AccessWarnings()})
	return nil
}

func newJWTConfig(cfg *config.Config, s config.JWTSettings) auth.JWTConfig {
	return auth.JWTConfig{
		HMACSecret: s.Secret, OldHMACSecret: s.OldSecret, PublicKey: s.PublicKey, JWKSURL: s.JWKSURL, JWKSMaxAge: time.Duration(cfg.JWKSMaxAge),
		Audience: s.Audience, Issuer: s.Issuer, UserClaim: s.UserClaim,
	}
}

// Watch checks the files with JWT verification keys for changes until ctx ends.
func (k *Loader) Watch(ctx context.Context) {
	for range sleep.Ticks(ctx, filewatch.Interval) {
		k.checkFiles(ctx)
	}
}

// checkFiles reads the files with JWT verification keys again if they have changed, or could not
// be used.
func (k *Loader) checkFiles(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.watch.Poll() {
		return
	}
	if err := k.reloadLocked(ctx, k.cfg); err != nil {
		k.watch.Retry()
		failed := *k.state.Load()
		if failed.err != nil && failed.err.Error() == err.Error() {
			return
		}
		failed.err = err
		k.state.Store(&failed)
		k.Log.Error("a file with keys for JWTs has changed and cannot be used; the previous keys stay in use", "err", err)
		return
	}
	k.Log.Info("reloaded the keys for JWTs")
	for _, warning := range k.state.Load().warnings {
		k.Log.Warn(warning.Text, "setting", warning.Setting)
	}
}

// Err returns an error if a changed key file or the JWK Set at jwt.jwks_url cannot be used.
func (k *Loader) Err() error {
	if err := k.state.Load().err; err != nil {
		return err
	}
	return k.Verifier.KeySetProblem()
}

// Warnings returns the warnings about the verification keys in use, and when the keys were read.
func (k *Loader) Warnings() (config.Mistakes, time.Time) {
	state := k.state.Load()
	return state.warnings, state.since
}
