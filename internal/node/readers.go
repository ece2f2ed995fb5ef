package node

import (
	"strings"

	"gopush/internal/access/readers"
	"gopush/internal/config"
	"gopush/internal/namespace"
)

func newReaderSettings(cfg *config.Config) readers.Settings {
	s := readers.Settings{
		NeedsToken: cfg.Auth == "token", OpenHistory: cfg.LegacyHistory == "open", IgnoreMarkers: cfg.RulesIgnoreMarkers,
		HasUsers: cfg.HasJWT(), PersonalPrefix: cfg.PersonalKeyPrefix, Separator: cfg.NamespaceSeparator, RequiresTokens: cfg.ClientTokens == "required",
	}
	s.HasIndex = newAccess(cfg, cfg.NamespaceTable()).OwnershipRules() != ""
	for _, n := range cfg.AllNamespaces() {
		// With a separator, even a namespace without settings makes its keys known. A prefix that
		// ends in "#" can make its keys personal.
		rights := readers.Rights{Prefix: n.Prefix, Subscribe: n.Subscribe, History: n.History, IsRule: n.IsRule, Markers: n.Markers, Resume: n.Resume}
		rights.IsInbox, rights.IsPersonal, rights.RequiresOwner = n.IsInbox, n.IsPersonal, n.RequiresOwner
		if rights != (readers.Rights{Prefix: n.Prefix}) || s.Separator != "" || strings.HasSuffix(n.Prefix, "#") {
			s.Prefixes = append(s.Prefixes, rights)
		}
	}
	apps := newPusherApps(cfg)
	for app := range apps.All() {
		if s.Apps == nil {
			s.Apps = map[string]bool{}
		}
		s.Apps[app.Prefix] = app.ResumeFromID
	}
	// Removing an app opens the stored events of its private channels.
	for _, prefix := range apps.PrivatePrefixes() {
		s.Prefixes = append(s.Prefixes, readers.Rights{Prefix: prefix, Subscribe: namespace.Token, History: namespace.Token})
	}
	return s
}
