package node

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/admin/health"
	"gopush/internal/auth"
	"gopush/internal/config"
)

// jwtFiles is what the node knows about the files with keys for JWTs. Like certificates, they are
// read again when they change. If the new content cannot be used, the previous keys stay in use.
type jwtFiles struct {
	state atomic.Pointer[jwtState]

	mu   sync.Mutex     // held while the keys are replaced; it guards the following fields
	cfg  *config.Config // has the names of the files
	seen [3]stamp       // the files at the last check
	read [3]stamp       // the files when they were last read, with or without success
}

// jwtState holds what the node's status reports about the keys for JWTs. A jwtState value is never
// modified after it is created.
type jwtState struct {
	since    time.Time       // when the keys were last replaced
	warnings config.Mistakes // about the keys in use
	failure  error           // why the current files cannot be used
}

// openJWT creates n.jwt, and the tasks that keep its keys up to date.
func (n *Node) openJWT(ctx context.Context, cfg *config.Config) (err error) {
	n.jwt, err = auth.NewJWT(auth.JWTConfig{Now: n.faults.now(), Log: log(n.log, "jwt"), OnWithdraw: n.endRevokedSoon})
	if err != nil {
		return err
	}
	n.tasks = append(n.tasks, n.jwt.Run, n.watchJWTFiles)
	n.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gopush_jwt_keys_failing", Help: "1 if the keys for verifying JWTs cannot be updated, otherwise 0. Either jwt.jwks_url is unreachable or has no usable key, or a changed key file is invalid.",
	}, func() float64 {
		if n.jwtProblem() != nil {
			return 1
		}
		return 0
	}))
	return n.reloadJWT(ctx, cfg)
}

// reloadJWT makes the node use the keys of cfg. After an error, nothing has changed.
func (n *Node) reloadJWT(ctx context.Context, cfg *config.Config) error {
	n.jwtFiles.mu.Lock()
	defer n.jwtFiles.mu.Unlock()
	return n.replaceJWTKeys(ctx, cfg)
}

// replaceJWTKeys is reloadJWT for a caller that holds n.jwtFiles.mu.
func (n *Node) replaceJWTKeys(ctx context.Context, cfg *config.Config) error {
	stamps := stampsOf(cfg.JWTFiles())
	keys, err := cfg.ReadJWTKeys()
	if err != nil {
		return err
	}
	err = n.jwt.Replace(ctx, auth.JWTConfig{
		HMACSecret: keys.Secret, OldHMACSecret: keys.OldSecret, PublicKey: keys.PublicKey,
		JWKSURL: cfg.JWKSURL, JWKSMaxAge: time.Duration(cfg.JWKSMaxAge), Audience: cfg.JWTAudience, Issuer: cfg.JWTIssuer,
	})
	if err != nil {
		return err
	}
	f := &n.jwtFiles
	f.cfg, f.seen, f.read = cfg, stamps, stamps
	f.state.Store(&jwtState{since: time.Now(), warnings: cfg.AccessWarnings()})
	return nil
}

// watchJWTFiles checks the files for changes until ctx ends.
func (n *Node) watchJWTFiles(ctx context.Context) {
	ticker := time.NewTicker(certificateLooks)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			n.checkJWTFiles(ctx)
		}
	}
}

// checkJWTFiles reads the files again if they have changed. It waits until they are the same at two
// checks in a row, because a file that is half written may lack a key that is still valid.
func (n *Node) checkJWTFiles(ctx context.Context) {
	f := &n.jwtFiles
	f.mu.Lock()
	defer f.mu.Unlock()
	now := stampsOf(f.cfg.JWTFiles())
	settled := sameStamps(now, f.seen)
	if f.seen = now; !settled || sameStamps(now, f.read) {
		return
	}
	f.read = now
	if err := n.replaceJWTKeys(ctx, f.cfg); err != nil {
		failed := *f.state.Load()
		failed.failure = err
		f.state.Store(&failed)
		n.log.Error("a file with keys for JWTs has changed and cannot be used; the previous keys stay in use", "err", err)
		return
	}
	n.log.Info("keys for JWTs read again")
	for _, warning := range f.state.Load().warnings {
		n.log.Warn(warning.Text, "setting", warning.Setting)
	}
}

// jwtProblem returns why a source of keys for JWTs cannot be used, or nil.
func (n *Node) jwtProblem() error {
	if err := n.jwtFiles.state.Load().failure; err != nil {
		return err
	}
	return n.jwt.KeySetProblem()
}

// accessRisks returns the warnings about JWTs as problems for the status.
func (n *Node) accessRisks() (problems []health.Problem) {
	state := n.jwtFiles.state.Load()
	add := func(setting, warning string) {
		at := strings.LastIndex(warning, "; ")
		risk, advice := warning[:at], warning[at+len("; "):]
		problems = append(problems, health.RiskySetting(state.since, setting, risk, strings.ToUpper(advice[:1])+advice[1:]+"."))
	}
	for _, warning := range state.warnings {
		add(warning.Setting, warning.Text)
	}
	for _, warning := range n.jwt.KeySetRisks() {
		add("jwt.jwks_url", warning)
	}
	return problems
}
