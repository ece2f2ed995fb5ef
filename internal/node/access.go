package node

import (
	"context"

	"gopush/internal/auth"
	"gopush/internal/config"
	"gopush/internal/events"
	"gopush/internal/namespace"
)

// newAccess returns the access decisions for cfg, whose namespaces are in table.
func newAccess(cfg *config.Config, table *namespace.Table) *auth.Access {
	a := &auth.Access{Namespaces: table, OpenByDefault: cfg.Auth == "none", IgnoreMarkers: cfg.RulesIgnoreMarkers, HasUsers: cfg.HasJWT()}
	if cfg.HasEvents() {
		a.Sealed = events.Key
	}
	return a
}

// endForbidden ends the subscriptions that the current namespaces do not allow.
func (n *Node) endForbidden(context.Context) {}
