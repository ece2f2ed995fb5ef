package node

import (
	"context"
	"time"

	"gopush/internal/config"
)

// Reload applies the settings that can change while the node runs: the log level, limits, API keys,
// rules, the keys for JWTs, the cluster's secrets, and certificates. cfg must differ from the
// node's configuration only in these settings. If Reload returns an error, nothing has changed; see
// KeepOld.
func (n *Node) Reload(ctx context.Context, cfg config.Config) error {
	read, err := n.http.readCertificates(&cfg)
	if err != nil {
		return err
	}
	if err := n.jwt.reload(ctx, &cfg); err != nil {
		return err
	}
	n.http.useCertificates(read)
	n.level.Set(cfg.LogLevel)
	n.gateway.SetLimits(limitsOf(&cfg))
	n.storage.setLimits(&cfg)
	n.hub.SetLimits(int(cfg.MaxKeyBytes), int(cfg.MaxMessageBytes), cfg.MaxSubscribersPerKey)
	if n.member != nil {
		n.member.links.SetSecrets([]byte(cfg.ClusterSecret), []byte(cfg.ClusterOldSecret))
	}
	n.settings.use(&cfg)
	n.endRevokedSoon()
	n.settings.reloadErr.Store(nil)
	n.settings.reloadedAt.Store(time.Now().UnixMilli())
	return nil
}

// KeepOld records why a new configuration cannot be used, so that the old one stays in use. /readyz
// and a metric report the error until a reload succeeds.
func (n *Node) KeepOld(why error) { n.settings.reloadErr.Store(&why) }

// SetAPIKeys applies only the API keys of a new configuration, so that a removed API key stops
// working even if other settings are invalid. If the list is empty, callers that need an API key
// are refused.
func (n *Node) SetAPIKeys(from config.Config) {
	cfg, _ := n.settings.config().WithAPIKeys(from)
	n.settings.use(&cfg)
	n.endRevokedSoon()
}

// endRevokedSoon signals endRevoked to check all connections.
func (n *Node) endRevokedSoon() {
	select {
	case n.reloaded <- struct{}{}:
	default: // a signal is already pending
	}
}

// endRevoked checks the connections each time the configuration or a certificate has been reloaded.
// It closes those whose API key is no longer valid, or whose certificate is not signed by an
// authority that is still trusted. It also ends the connections and subscriptions that depended on
// a withdrawn JWT key or on a rule that has changed.
func (n *Node) endRevoked(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.reloaded:
		}
		if closed := n.redis.EndRevoked(ctx); closed > 0 {
			n.log.Info("connections closed whose API key is none any more", "connections", closed)
		}
		n.http.endUntrusted(ctx, n.gateway, n.log)
		n.centrifuge.Recheck(ctx, n.gateway)
		if ended := n.gateway.EndWithdrawn(ctx, n.jwt.verifier.IsWithdrawn); ended > 0 {
			n.log.Info("subscriptions ended whose JWT is no longer accepted", "subscriptions", ended)
		}
	}
}
