package node

import (
	"gopush/internal/config"
	"gopush/internal/events"
	"gopush/internal/namespace"
)

// eventNamespaces returns the namespace of the key of the events, or nothing if events are off. It
// overrides every setting of a shorter prefix that would matter for that key.
func eventNamespaces(cfg *config.Config) []namespace.Namespace {
	if !cfg.HasEvents() {
		return nil
	}
	return []namespace.Namespace{{
		Prefix:    events.Key,
		Subscribe: namespace.Nobody, Publish: namespace.Nobody, History: namespace.Nobody, Presence: namespace.Nobody,
		MaxStored: events.MaxStored, Expire: new(events.Retention), Cache: new(false), KeepsPresence: new(false), KeyEvents: new(false),
	}}
}

// reservedKey returns the key to which only nodes may push, or "" if events are off.
func reservedKey(cfg *config.Config) string {
	if !cfg.HasEvents() {
		return ""
	}
	return events.Key
}
