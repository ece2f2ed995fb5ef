package node

import (
	"gopush/internal/config"
	"gopush/internal/hooks"
)

// clientAccess holds the components that identify clients and decide what they may do.
type clientAccess struct {
	hooks *hooks.Client
}

// reload applies the settings of the hooks.
func (a *clientAccess) reload(*config.Config) {}
