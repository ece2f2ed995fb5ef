package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"gopush/internal/config"
	"gopush/internal/trust"
	"gopush/internal/web"
)

// Reload applies the settings that can change while the node runs: the log level, limits, API keys,
// rules, the keys for JWTs, the cluster's secrets, and certificates. cfg must differ from the
// node's configuration only in these settings. If Reload returns an error, nothing has changed; see
// KeepOld.
func (n *Node) Reload(ctx context.Context, cfg config.Config) error {
	read, err := n.readCertificates(&cfg)
	if err != nil {
		return err
	}
	if err := n.reloadJWT(ctx, &cfg); err != nil {
		return err
	}
	for i, s := range n.http {
		if s.tls != nil {
			s.tls.use(read[i])
		}
	}
	n.level.Set(cfg.LogLevel)
	n.gateway.SetLimits(limitsOf(&cfg))
	n.store.SetMaxStoredPerKey(cfg.MaxStoredPerKey)
	n.store.SetMaxDevicesPerKey(cfg.MaxDevicesPerKey)
	n.store.SetIdempotencyWindow(time.Duration(cfg.IdempotencyWindow))
	n.hub.SetLimits(int(cfg.MaxKeyBytes), int(cfg.MaxMessageBytes), cfg.MaxSubscribersPerKey)
	if n.links != nil {
		n.links.SetSecrets([]byte(cfg.ClusterSecret), []byte(cfg.ClusterOldSecret))
	}
	n.use(&cfg)
	n.notReloaded.Store(nil)
	n.loaded.Store(time.Now().UnixMilli())
	return nil
}

// use makes cfg the configuration for all future requests.
func (n *Node) use(cfg *config.Config) {
	settings := settingsOf(cfg)
	if before := n.settings.Load(); before != nil {
		settings.HadAPIKeys = settings.HadAPIKeys || before.HadAPIKeys
	}
	n.trust.AskLocal(cfg.APIKeysOnLoopback)
	n.settings.Store(settings)
	n.rights.Store(rulesOf(cfg))
	n.cfg.Store(cfg)
	n.endRevokedSoon()
}

// KeepOld records why a new configuration cannot be used, so that the old one stays in use. /readyz
// and a metric report the error until a reload succeeds.
func (n *Node) KeepOld(why error) { n.notReloaded.Store(&why) }

// SetAPIKeys applies only the API keys of a new configuration, so that a removed API key stops
// working even if other settings are invalid. If the list is empty, callers that need an API key
// are refused.
func (n *Node) SetAPIKeys(from config.Config) {
	cfg, _ := n.cfg.Load().WithAPIKeys(from)
	n.use(&cfg)
}

// upToDate returns an error if the last reload failed, or if changed certificate files cannot be
// used.
func (n *Node) upToDate() error {
	why := n.notReloaded.Load()
	for _, c := range n.certificates {
		why = cmp.Or(why, c.refused.Load())
	}
	if why == nil {
		return nil
	}
	return errors.New("not reloaded; the old one stays: " + inOneLine.Replace((*why).Error()))
}

// inOneLine joins a multi-line list of configuration errors, because operators see one line per
// problem.
var inOneLine = strings.NewReplacer(":\n  ", ": ", "\n  ", "; ")

// readCertificates reads the certificates of all addresses again, in the order of n.http.
func (n *Node) readCertificates(cfg *config.Config) (all []*identity, err error) {
	for i, addr := range slices.Concat(cfg.Public, cfg.Admin, cfg.Ops) {
		var id *identity // nil without TLS
		if c := n.http[i].tls; c != nil {
			if id, err = c.identityOf(filesOf(addr)); err != nil {
				return nil, err
			}
		}
		all = append(all, id)
	}
	return all, nil
}

// settingsOf returns the parts of cfg that the HTTP handlers need.
func settingsOf(cfg *config.Config) *web.Settings {
	return &web.Settings{
		MaxKeyBytes: int(cfg.MaxKeyBytes), MaxMessageBytes: int(cfg.MaxMessageBytes),
		DefaultExpire: time.Duration(cfg.DefaultExpire), OpenHistory: cfg.LegacyHistory == "open",
		APIKeys: apiKeysOf(cfg), HadAPIKeys: cfg.HasAPIKeys() || cfg.APIKeysFile+cfg.APIKeysReadFile+cfg.APIKeysPushFile != "",
		Pages:           trust.Pages{Allowed: cfg.AllowedOrigins, Guarded: cfg.Auth == "none" && !cfg.PublicWithoutAuth},
		TrustedNetworks: cfg.TrustedNetworks, TrustedProxies: cfg.TrustedProxies,
		AllowedHosts: cfg.AllowedHosts, AdminOrigins: cfg.AdminOrigins,
	}
}
