// Package readers warns when a change of settings lets more clients read stored messages. To notice
// such a change across a restart, it keeps the latest settings in the store, beside the messages.
package readers

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"

	"gopush/internal/access/auth"
	"gopush/internal/namespace"
	"gopush/internal/store"
)

// Log logs the warnings of one node.
type Log struct {
	log     *slog.Logger
	items   store.Items
	initial Settings
	current Settings      // owned by the goroutine that reloads
	unsaved chan Settings // capacity 1; newer settings replace those that still wait
}

// Settings holds the settings that decide who may read a key. It is stored as JSON.
type Settings struct {
	NeedsToken     bool     `json:"needs_token,omitzero"`
	OpenHistory    bool     `json:"open_history,omitzero"`
	IgnoreMarkers  bool     `json:"ignore_markers,omitzero"`
	HasUsers       bool     `json:"has_users,omitzero"`
	PersonalPrefix string   `json:"personal_prefix,omitzero"`
	Separator      string   `json:"separator,omitzero"`
	RequiresTokens bool     `json:"requires_tokens,omitzero"`
	Prefixes       []Rights `json:"prefixes,omitzero"`
	// Apps has the prefix of each Pusher app, and says whether its clients can read old events.
	// Version 0.4.0 does not save it.
	Apps map[string]bool `json:"apps,omitzero"`
	// HasIndex means that the node enters keys in the index of their users; see LastNodeHadIndex.
	HasIndex bool `json:"has_index,omitzero"`
}

// Rights holds what one namespace or rule says about reading.
type Rights struct {
	Prefix    string            `json:"prefix"`
	Subscribe namespace.Class   `json:"subscribe,omitzero"`
	History   namespace.Class   `json:"history,omitzero"`
	IsRule    bool              `json:"is_rule,omitzero"`
	Markers   namespace.Markers `json:"markers,omitzero"`
	Resume    namespace.Resume  `json:"resume,omitzero"`

	IsInbox       *bool `json:"inbox,omitzero"`
	IsPersonal    *bool `json:"personal,omitzero"`
	RequiresOwner *bool `json:"require_owner,omitzero"`
}

// readersSet is the set of the one item that holds the Settings of the node that has started
// or reloaded last.
const readersSet = "node:readers"

// LastNodeHadIndex reports whether the stored settings can be read, and have HasIndex. Call it
// before Log.Run. Version 0.6.0 drops that field when it starts, which is the only trace that it
// leaves in every kind of store.
func LastNodeHadIndex(ctx context.Context, items store.Items) bool {
	var last Settings
	found, err := items.GetItems(ctx, readersSet, []string{""})
	return err == nil && found[0] != nil && json.Unmarshal(found[0].Value, &last) == nil && last.HasIndex
}

// NewLog creates the Log of a node that starts with the given settings.
func NewLog(initial Settings, items store.Items, log *slog.Logger) *Log {
	return &Log{log: log, items: items, initial: initial, current: initial, unsaved: make(chan Settings, 1)}
}

// access returns decisions about reading that equal those of a node with the settings s.
func (s Settings) access() *auth.Access {
	var all []namespace.Namespace
	for _, p := range s.Prefixes {
		all = append(all, namespace.Namespace{
			Prefix: p.Prefix, Subscribe: p.Subscribe, History: p.History, IsRule: p.IsRule, Markers: p.Markers, Resume: p.Resume,
			IsInbox: p.IsInbox, IsPersonal: p.IsPersonal, RequiresOwner: p.RequiresOwner,
		})
	}
	return &auth.Access{
		Namespaces: namespace.New(namespace.Defaults{Separator: s.Separator}, all...), OpenByDefault: !s.NeedsToken, IgnoreMarkers: s.IgnoreMarkers,
		HasUsers: s.HasUsers, PersonalPrefix: s.PersonalPrefix, RequiresTokens: s.RequiresTokens,
	}
}

// Reload warns of the keys that the next settings open. It does not wait for the store.
func (r *Log) Reload(next Settings) {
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
func (s Settings) appOpenings(before Settings) (found []auth.Opening) {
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
func (s Settings) hasUnsavedApp(prefix string) bool {
	return s.Apps == nil && slices.ContainsFunc(s.Prefixes, func(p Rights) bool { return p.Prefix == prefix+"#server-to-user-" })
}

func (r *Log) warn(before, next Settings) {
	openings := append(next.access().Openings(before.access()), next.appOpenings(before)...)
	if before.NeedsToken && next.NeedsToken && next.OpenHistory && !before.OpenHistory {
		openings = append(openings, auth.Opening{Readers: "every client, because of legacy_history = open"})
	}
	for _, o := range openings {
		r.log.Warn("the settings have changed, and more clients can now read the stored messages of some keys", "prefix", o.Prefix, "readers", o.Readers)
	}
}

// Run compares the settings at the start with those in the store, and then saves each change.
func (r *Log) Run(ctx context.Context) {
	next := r.initial
	saved := []byte("{}") // The default settings need not be saved, because they close nothing.
	if found, err := r.items.GetItems(ctx, readersSet, []string{""}); err != nil {
		r.logFailure(ctx, err)
	} else if before := new(Settings); found[0] != nil && json.Unmarshal(found[0].Value, before) == nil {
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

func (r *Log) logFailure(ctx context.Context, err error) {
	if ctx.Err() == nil {
		r.log.Info("the store does not keep the access settings, so a restart that opens keys may cause no warning", "err", err)
	}
}
