package redis

import (
	"context"

	"github.com/redis/rueidis"
)

// checkSettings logs a message if the server's persistence settings allow it to lose acknowledged
// messages. If the server refuses CONFIG GET, it logs a general hint instead.
func (s *Store) checkSettings(ctx context.Context, addr string, node rueidis.Client) {
	get := node.B().ConfigGet().Parameter("appendonly", "appendfsync", "no-appendfsync-on-rewrite").Build()
	settings, err := node.Do(ctx, get).AsStrMap()
	if err != nil {
		s.cfg.Log.Info("redis does not show its settings: make sure that it has its log on disk", "address", addr, "err", err)
		return
	}
	switch {
	case settings["appendonly"] != "yes":
		s.cfg.Log.Warn("redis loses acknowledged messages when it stops: set its appendonly to yes", "address", addr)
	case settings["appendfsync"] != "always":
		s.cfg.Log.Info("redis may lose acknowledged messages of the last second at a power failure: appendfsync always would not",
			"address", addr, "appendfsync", settings["appendfsync"])
	case settings["no-appendfsync-on-rewrite"] == "yes":
		s.cfg.Log.Warn("redis may lose acknowledged messages at a power failure while it rewrites its file: set its no-appendfsync-on-rewrite to no",
			"address", addr)
	}
}
