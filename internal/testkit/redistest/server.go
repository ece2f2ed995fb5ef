package redistest

import (
	"testing"

	"gopush/internal/testkit/server"
)

// Start starts a real redis-server on a free port, waits until it answers, and returns its address.
// The server stops when the test ends. It is configured so that MAXLEN ~ and MINID ~ trim exactly,
// as in gopush. If no suitable server is installed, the test is skipped, or fails on CI.
func Start(t testing.TB) string {
	t.Helper()
	return startConfigured(t)
}

// startConfigured is like Start, with an optional configuration file.
func startConfigured(t testing.TB, file ...string) string {
	t.Helper()
	return server.StartRedis(t, append(file, "--databases", "1", "--stream-node-max-entries", "1")...).Addr
}
