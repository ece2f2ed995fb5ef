package node

import (
	"log/slog"
	"slices"

	"gopush/internal/namespace"
)

// logShorterExpiry warns if a reload shortens the lifetime of any key's messages. A message gets
// its expiry when it is pushed, but an operator may shorten the lifetime in order to free space.
func logShorterExpiry(log *slog.Logger, before, after *namespace.Table) {
	var prefixes []string
	for _, table := range []*namespace.Table{before, after} {
		for prefix := range table.All() {
			if after.For(prefix).Expire < before.For(prefix).Expire && !slices.Contains(prefixes, prefix) {
				prefixes = append(prefixes, prefix)
			}
		}
	}
	if len(prefixes) > 0 {
		log.Warn("a shorter expire applies only to messages that are pushed afterwards; stored messages keep their expiry unless you delete them",
			"prefixes", prefixes)
	}
}
