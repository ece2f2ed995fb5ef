package node

import (
	"context"
	"time"

	"gopush/internal/admin/health"
	"gopush/internal/config"
	"gopush/internal/protocol/pusher"
)

// Reload applies the settings that can change while the node runs: the log level, limits, API keys,
// rules, the keys for JWTs, the cluster's secrets, and certificates. cfg must differ from the
// node's configuration only in these settings. If Reload returns an error, nothing has changed; see
// ReportReloadFailure.
func (n *Node) Reload(ctx context.Context, cfg config.Config) error {
	if err := n.events.checkReload(&cfg); err != nil {
		return err
	}
	read, err := n.http.readCertificates(&cfg)
	if err != nil {
		return err
	}
	apps, err := n.readPhoneApps(&cfg)
	if err != nil {
		return err
	}
	if err := n.access.jwt.Reload(ctx, &cfg); err != nil {
		return err
	}
	n.http.useCertificates(read)
	n.sender.SetApps(apps)
	n.level.Set(cfg.LogLevel)
	namespaces := n.settings.countedNamespaces(&cfg)
	n.gateway.SetLimits(newGatewayLimits(&cfg, namespaces))
	n.storage.setLimits(&cfg)
	n.hub.SetLimits(int(cfg.MaxKeyBytes), int(cfg.MaxMessageBytes), cfg.MaxSubscribersPerKey)
	if n.member != nil {
		n.member.setSecrets(&cfg)
	}
	n.access.reload(&cfg)
	logShorterExpiry(n.log, n.settings.namespaces(), namespaces)
	n.settings.useWithNamespaces(&cfg, namespaces)
	n.userKeys.Reload()
	n.events.reloaded()
	n.requestRecheck()
	n.settings.reloadErr.Store(nil)
	n.settings.reloadedAt.Store(time.Now().UnixMilli())
	return nil
}

// ReportReloadFailure records why a new configuration cannot be used. The old configuration stays
// in use. /readyz and a metric report the error until a reload succeeds.
func (n *Node) ReportReloadFailure(reason error) { n.settings.reloadErr.Store(&reason) }

// ReportPendingSettings makes the status name the changed settings that need a restart. Each call
// replaces the previous list. If one of them restricts access, the metrics report a failed reload.
func (n *Node) ReportPendingSettings(names []string, restrictsAccess bool) {
	var problem *health.Problem
	if len(names) > 0 {
		problem = new(health.RestartNeeded(time.Now(), names, restrictsAccess))
	}
	n.settings.pending.Store(problem)
	n.settings.isRestrictionPending.Store(restrictsAccess)
}

// SetAPIKeys applies only the API keys of a new configuration, so that a removed API key stops
// working even if other settings are invalid. If the list is empty, callers that need an API key
// are refused.
func (n *Node) SetAPIKeys(from config.Config) {
	cfg, _ := n.settings.config().WithAPIKeys(from)
	n.settings.use(&cfg)
	n.requestRecheck()
}

// requestRecheck signals recheckConnections to check all connections.
func (n *process) requestRecheck() {
	select {
	case n.recheck <- struct{}{}:
	default: // a signal is already pending
	}
}

// recheckConnections checks the connections each time the configuration or a certificate has been
// reloaded. It closes those whose API key is no longer valid, or whose certificate is not signed by
// an authority that is still trusted. It also ends the connections and subscriptions that depended
// on a withdrawn JWT key or on a rule that has changed.
func (n *Node) recheckConnections(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.recheck:
		}
		if closed := n.redis.CloseRevoked(ctx); closed > 0 {
			n.log.Info("closed connections because their API key was removed", "connections", closed)
		}
		n.http.closeUntrusted(ctx, n.gateway, n.log)
		if closed := pusher.Recheck(ctx, n.gateway, n.settings.pusherApps); closed > 0 {
			n.log.Info("closed connections because their Pusher app, key or secret was removed", "connections", closed)
		}
		n.presence.Refresh(ctx)
		if ended := n.clients.Recheck(ctx); ended > 0 {
			n.log.Info("ended subscriptions because the namespaces no longer allow them", "subscriptions", ended)
		}
		if ended := n.gateway.EndWithdrawn(ctx, n.access.jwt.verifier.IsWithdrawn); ended > 0 {
			n.log.Info("ended subscriptions because their JWT is no longer accepted", "subscriptions", ended)
		}
	}
}
