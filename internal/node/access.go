package node

import (
	"context"
	"net/http"

	"gopush/internal/access/auth"
	"gopush/internal/clients"
	"gopush/internal/config"
	"gopush/internal/feature/events"
	"gopush/internal/gateway/records"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// newAccess returns the access decisions for cfg, whose namespaces are in table.
func newAccess(cfg *config.Config, table *namespace.Table) *auth.Access {
	return &auth.Access{
		Namespaces: table, OpenByDefault: cfg.Auth == "none", IgnoreMarkers: cfg.RulesIgnoreMarkers, HasUsers: cfg.HasJWT(),
		ChecksTokens: cfg.ClientTokens != "optional", RequiresTokens: cfg.ClientTokens == "required",
		PersonalPrefix: cfg.PersonalKeyPrefix, Apps: newPusherApps(cfg), OpenHistory: cfg.LegacyHistory == "open",
		Sealed: events.Key, // also while events are off, because the key may still have some
	}
}

// ownerOf returns the user who owns key, or "". See auth.Access.OwnerOf.
func (s *settings) ownerOf(key string) string {
	user, _ := s.access().OwnerOf(key)
	return user
}

// checkOwner applies the settings personal and require_owner to a key that is being written.
func (s *settings) checkOwner(key string) error { return s.access().CheckOwner(key) }

// noteKick invalidates the permissions for a key whose connections are about to be closed.
func (n *Node) noteKick(ctx context.Context, key string) error {
	return n.gateway.NoteRemoval(ctx, grant.Removal{Key: key, AllUsers: true})
}

// httpClients returns the part that admits single requests to public listeners.
func (n *Node) httpClients() *clients.HTTP {
	return &clients.HTTP{Guard: n.access.guard, Gateway: n.gateway, Users: n.users, Receipts: n.positions, CheckLease: n.storage.checkLease}
}

// recordHistoryRead implements web.Config.OnHistoryRead.
func (n *Node) recordHistoryRead(r *http.Request, user, key string, first, last int64) {
	n.records.AddRead(&records.Connection{Address: n.gateway.ClientOf(r), Protocol: "http", User: user}, key, first, last)
}
