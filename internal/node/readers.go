package node

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"

	"gopush/internal/access/auth"
	"gopush/internal/config"
	"gopush/internal/namespace"
	"gopush/internal/protocol/pusher"
	"gopush/internal/store"
)

// readerLog warns when a change of settings lets more clients read stored messages. To notice such
// a change across a restart, it keeps the latest settings in the store, beside the messages.
type readerLog struct {
	log     *slog.Logger
	items   store.Items
	current readerSettings      // owned by the goroutine that reloads
	unsaved chan readerSettings // capacity 1; newer settings replace those that still wait
}

// readerSettings holds the settings that decide who may read a key. It is stored as JSON.
type readerSettings struct {
	NeedsToken     bool           `json:"needs_token,omitzero"`
	OpenHistory    bool           `json:"open_history,omitzero"`
	IgnoreMarkers  bool           `json:"ignore_markers,omitzero"`
	HasUsers       bool           `json:"has_users,omitzero"`
	PersonalPrefix string         `json:"personal_prefix,omitzero"`
	Separator      string         `json:"separator,omitzero"`
	RequiresTokens bool           `json:"requires_tokens,omitzero"`
	Prefixes       []prefixRights `json:"prefixes,omitzero"`
	// Apps has the prefix of each Pusher app, and says whether its clients can read old events.
	// Version 0.4.0 does not save it.
	Apps map[string]bool `json:"apps,omitzero"`
}

// prefixRights holds what one namespace or rule says about reading.
type prefixRights struct {
	Prefix    string            `json:"prefix"`
	Subscribe namespace.Class   `json:"subscribe,omitzero"`
	History   namespace.Class   `json:"history,omitzero"`
	IsRule    bool              `json:"is_rule,omitzero"`
	Markers   namespace.Markers `json:"markers,omitzero"`
	Resume    namespace.Resume  `json:"resume,omitzero"`
}

// readersSet is the set of the one item that holds the readerSettings of the node that has started
// or reloaded last.
const readersSet = "node:readers"

// openReaderLog creates the readerLog of a node that starts with cfg.
func (n *Node) openReaderLog(cfg *config.Config) *readerLog {
	initial := newReaderSettings(cfg)
	r := &readerLog{log: n.log, items: n.storage.store, current: initial, unsaved: make(chan readerSettings, 1)}
	n.tasks = append(n.tasks, func(ctx context.Context) { r.run(ctx, initial) })
	return r
}

func newReaderSettings(cfg *config.Config) readerSettings {
	s := readerSettings{
		NeedsToken: cfg.Auth == "token", OpenHistory: cfg.LegacyHistory == "open", IgnoreMarkers: cfg.RulesIgnoreMarkers,
		HasUsers: cfg.HasJWT(), PersonalPrefix: cfg.PersonalKeyPrefix, Separator: cfg.NamespaceSeparator, RequiresTokens: cfg.ClientTokens == "required",
	}
	for _, n := range cfg.AllNamespaces() {
		// With a separator, even a namespace without settings makes its keys known.
		rights := prefixRights{n.Prefix, n.Subscribe, n.History, n.IsRule, n.Markers, n.Resume}
		if rights != (prefixRights{Prefix: n.Prefix}) || s.Separator != "" {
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
		s.Prefixes = append(s.Prefixes, prefixRights{Prefix: prefix, Subscribe: namespace.Token, History: namespace.Token})
	}
	return s
}

// access returns decisions about reading that equal those of a node with the settings s.
func (s readerSettings) access() *auth.Access {
	var all []namespace.Namespace
	for _, p := range s.Prefixes {
		all = append(all, namespace.Namespace{Prefix: p.Prefix, Subscribe: p.Subscribe, History: p.History, IsRule: p.IsRule, Markers: p.Markers, Resume: p.Resume})
	}
	return &auth.Access{
		Namespaces: namespace.New(namespace.Defaults{Separator: s.Separator}, all...), OpenByDefault: !s.NeedsToken, IgnoreMarkers: s.IgnoreMarkers,
		HasUsers: s.HasUsers, PersonalPrefix: s.PersonalPrefix, RequiresTokens: s.RequiresTokens,
	}
}

// reload warns of the keys that cfg opens. It does not wait for the store.
func (r *readerLog) reload(cfg *config.Config) {
	next := newReaderSettings(cfg)
	r.warn(r.current, next)
	r.current = next
	select {
	case <-r.unsaved:
	default:
	}
	r.unsaved <- next
}

// appOpenings returns the closed keys that the Pusher apps of s open. The clients of an app ignore
// all access rules, so that happens when an app gets a prefix, or begins to serve old events.
func (s readerSettings) appOpenings(before readerSettings) (found []auth.Opening) {
	for _, prefix := range slices.Sorted(maps.Keys(s.Apps)) {
		if readsOld, existed := before.Apps[prefix]; existed && (readsOld || !s.Apps[prefix]) || before.hasUnsavedApp(prefix) {
			continue
		}
		for _, closed := range before.access().ClosedPrefixes(prefix) {
			found = append(found, auth.Opening{Prefix: closed, Readers: "the clients of a Pusher app, which need no credential for public channels"})
		}
	}
	return found
}

// hasUnsavedApp reports whether s comes from a node of version 0.4.0 that had an app with the given
// prefix. Such a node has saved only the prefixes of the app's private channels.
func (s readerSettings) hasUnsavedApp(prefix string) bool {
	private := pusher.NewApps(pusher.App{Prefix: prefix}).PrivatePrefixes()
	return s.Apps == nil && slices.ContainsFunc(s.Prefixes, func(p prefixRights) bool { return p.Prefix == private[len(private)-1] })
}

func (r *readerLog) warn(before, next readerSettings) {
	openings := append(next.access().Openings(before.access()), next.appOpenings(before)...)
	if before.NeedsToken && next.NeedsToken && next.OpenHistory && !before.OpenHistory {
		openings = append(openings, auth.Opening{Readers: "every client, because of legacy_history = open"})
	}
	for _, o := range openings {
		r.log.Warn("the settings have changed, and more clients can now read the stored messages of some keys", "prefix", o.Prefix, "readers", o.Readers)
	}
}

// run compares the settings at the start with those in the store, and then saves each change.
func (r *readerLog) run(ctx context.Context, next readerSettings) {
	saved := []byte("{}") // The default settings need not be saved, because they close nothing.
	if found, err := r.items.GetItems(ctx, readersSet, []string{""}); err != nil {
		r.logFailure(ctx, err)
	} else if before := new(readerSettings); found[0] != nil && json.Unmarshal(found[0].Value, before) == nil {
		saved = found[0].Value
		r.warn(*before, next)
	}
	for {
		if value, _ := json.Marshal(next); !bytes.Equal(value, saved) {
			if err := r.items.PutItems(ctx, []store.Item{{Set: readersSet, Value: value}}); err != nil {
				r.logFailure(ctx, err)
			} else {
				saved = value
			}
		}
		select {
		case <-ctx.Done():
			return
		case next = <-r.unsaved:
		}
	}
}

func (r *readerLog) logFailure(ctx context.Context, err error) {
	if ctx.Err() == nil {
		r.log.Info("the store does not keep the access settings, so a restart that opens keys may cause no warning", "err", err)
	}
}
