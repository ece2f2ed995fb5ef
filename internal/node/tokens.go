package node

import (
	"context"

	"gopush/internal/auth"
	"gopush/internal/config"
)

// openTokens creates the verifier of JWTs and, with auth = token, the registry of tokens.
func (n *Node) openTokens(ctx context.Context, cfg *config.Config) error {
	now := n.faults.now()
	verifier, err := auth.NewJWT(auth.JWTConfig{Now: now, Log: partLogger(n.log, "jwt"), OnWithdraw: n.requestRecheck})
	if err != nil {
		return err
	}
	n.jwt = &jwtKeys{verifier: verifier, log: n.log}
	n.tasks = append(n.tasks, verifier.Run, n.jwt.watchFiles)
	if err := n.jwt.reload(ctx, cfg); err != nil {
		return err
	}
	switch {
	case cfg.Auth != "token":
		return nil
	case n.member != nil:
		n.tokens = auth.NewSharedTokens(n.storage.store, now, n.member.cluster.Revoked)
	case n.storage.traits.Shared:
		n.tokens = auth.NewSharedTokens(n.storage.store, now, nil)
	default:
		n.tokens = auth.NewTokens(n.storage.store, now)
	}
	n.tokens.AcceptJWTs(verifier)
	n.tokens.LogChecks(partLogger(n.log, "tokens"))
	return nil
}

// forgetRevokedTokens forgets tokens that another node has revoked.
func (n *Node) forgetRevokedTokens(key string, tags []uint64) {
	if n.tokens != nil {
		n.tokens.Forget(key, tags...)
	}
}
