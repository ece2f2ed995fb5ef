package config

import (
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
)

// namespaceSetting is the name of the setting that holds the namespaces.
const namespaceSetting = "namespace"

func namespaceKind() *tableKind {
	return &tableKind{
		name: namespaceSetting, noun: "namespace", fields: reflect.TypeFor[Namespace](), example: `[{"prefix":"chat:","subscribe":"users"}]`,
		label: "prefix", noLabel: `prefix is missing; write prefix = "" for a namespace that applies to all keys`, required: "Only prefix is required.",
		// These are the names of the node's own settings, and those of Centrifugo's namespaces.
		aliases: map[string]string{
			"max_stored_per_key": "max_stored", "default_expire": "expire",
			"name": "prefix", "history_size": "max_stored", "history_ttl": "expire", "force_recovery_mode": "recovery",
		},
	}
}

func namespaceLabel(prefix string) string { return namespaceKind().labelOf(prefix) }

// UnmarshalText implements encoding.TextUnmarshaler. The text is a JSON array of objects, or a
// single object. UnmarshalText appends to list, so that a flag can be repeated.
func (list *Namespaces) UnmarshalText(text []byte) error {
	return namespaceKind().appendTables((*[]Namespace)(list), text)
}

// Digest returns a short text with which nodes can compare their namespaces. It does not depend on
// the order of the list.
func (list Namespaces) Digest() string {
	byPrefix := func(a, b Namespace) int { return strings.Compare(valueOrZero(a.Prefix), valueOrZero(b.Prefix)) }
	sorted := reflect.ValueOf(slices.SortedFunc(slices.Values(list), byPrefix))
	return fmt.Sprintf("a list of %d with checksum %08x", len(list), crc32.ChecksumIEEE([]byte(namespaceKind().formatTOML(sorted))))
}
