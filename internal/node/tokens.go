package node

import (
	"context"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/access/readers"
	"gopush/internal/clients"
	"gopush/internal/config"
	"gopush/internal/config/jwtkeys"
)

// openTokens creates the verifier of JWTs, the registry of tokens, the client for hooks, and the
// guard that uses them.
func (n *Node) openTokens(ctx context.Context, cfg *config.Config) error {
	verifier, err := auth.NewJWT(auth.JWTConfig{
		Now: n.faults.now(), Log: partLogger(n.log, "jwt"), OnWithdraw: n.requestRecheck, Revoked: n.users.Revoked, IsAppUser: n.settings.isAppUser,
	})
	if err != nil {
		return err
	}
	n.jwt = &jwtKeys{&jwtkeys.Loader{Verifier: verifier, Log: n.log}, verifier}
	n.tasks = append(n.tasks, verifier.Run, n.jwt.Watch)
	if err := n.jwt.Reload(ctx, cfg); err != nil {
		return err
	}
	// The registry is needed with auth = none too, for namespaces and for tokens that name a user.
	tokens := n.newTokens()
	tokens.Removals = &n.access.removals
	tokens.AcceptJWTs(verifier)
	if cfg.Auth == "token" {
		n.tokens = tokens
	}
	n.openHooks(cfg)
	n.access.readers = readers.NewLog(newReaderSettings(cfg), n.storage.store, n.log)
	n.tasks = append(n.tasks, n.access.readers.Run)
	issuer := &authority.Authority{Access: n.settings.access, JWT: verifier, Hooks: n.access.hooks, Removals: &n.access.removals, IsBanned: n.users.Revoked}
	n.access.guard = &clients.Guard{Authority: issuer, Tokens: tokens, Log: partLogger(n.log, "tokens")}
	return nil
}

func (n *Node) newTokens() *auth.Tokens {
	switch now := n.faults.now(); {
	case n.member != nil:
		return auth.NewSharedTokens(n.userKeys.Tokens(), now, n.member.cluster.Peers().Revoked)
	case n.storage.traits.Shared:
		return auth.NewSharedTokens(n.userKeys.Tokens(), now, nil)
	default:
		return auth.NewTokens(n.userKeys.Tokens(), now)
	}
}

// forgetRevokedTokens forgets tokens that another node has revoked.
func (n *Node) forgetRevokedTokens(key string, tags []uint64) {
	n.access.guard.Tokens.Forget(key, tags...)
}
