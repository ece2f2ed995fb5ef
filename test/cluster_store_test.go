package test

import (
	"testing"

	"gopush/internal/testkit/server"
)

// StartStore starts a redis-server for the nodes' store. It keeps acknowledged writes across a
// restart.
func StartStore(t *testing.T) *server.Server {
	t.Helper()
	return server.StartRedis(t, "--appendonly", "yes", "--appendfsync", "no")
}
