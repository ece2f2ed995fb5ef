package node

import (
	"context"
	"net/http"
	"slices"
	"time"

	"gopush/internal/access/hooks"
	"gopush/internal/access/readers"
	"gopush/internal/clients"
	"gopush/internal/config"
	"gopush/internal/message/grant"
)

// clientAccess holds the components that identify clients and decide what they may do.
type clientAccess struct {
	hooks    *hooks.Client
	guard    *clients.Guard
	clients  *clients.Service
	readers  *readers.Log
	removals grant.Removals
}

// openHooks creates the client that calls the backend's hooks.
func (n *Node) openHooks(cfg *config.Config) {
	client := hooks.New(hookSettings(cfg), partLogger(n.log, "hooks"))
	client.IsAppUser = n.settings.isAppUser
	client.RegisterMetrics(n.metrics)
	n.access.hooks = client
	n.tasks = append(n.tasks, func(ctx context.Context) {
		<-ctx.Done()
		client.Close()
	})
}

// reload applies the settings of the hooks, and warns of the keys that cfg opens.
func (a *clientAccess) reload(cfg *config.Config) {
	a.hooks.Use(hookSettings(cfg))
	a.readers.Reload(newReaderSettings(cfg))
}

func hookSettings(cfg *config.Config) hooks.Settings {
	s := hooks.Settings{
		Timeout: time.Duration(cfg.HookTimeout), Forward: cfg.HookHeaders, Static: http.Header{},
		ChecksOrigins: len(cfg.AllowedOrigins) > 0 && !slices.Contains(cfg.AllowedOrigins, "*"),
		SendMeta:      cfg.HookMeta, Binary: cfg.HookBinary, MaxDataBytes: int(cfg.MaxMessageBytes),
		Namespaces: newNamespaces(cfg), RPCURLs: map[string]string{}, AdmitsByDefault: cfg.HookConnectDefault == "anonymous",
	}
	for _, route := range cfg.HookRPCByPrefix {
		s.RPCURLs[route.Prefix] = route.URL
	}
	s.URLs[hooks.Connect], s.URLs[hooks.Refresh] = cfg.HookConnect, cfg.HookRefresh
	s.URLs[hooks.Subscribe], s.URLs[hooks.SubRefresh] = cfg.HookSubscribe, cfg.HookSubRefresh
	s.URLs[hooks.Publish], s.URLs[hooks.RPC] = cfg.HookPublish, cfg.HookRPC
	for _, h := range cfg.HookStaticHeaders {
		s.Static.Add(h.Name, h.Value)
	}
	if cfg.HookSecret != "" {
		s.Static.Set(config.HookSecretHeader, string(cfg.HookSecret))
	}
	return s
}
