package testkit

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/redis/go-redis/v9"
	"gopush/internal/testkit/server"
)

// Main builds gopush, runs the tests and exits. The TestMain of every package must call it.
func Main(m *testing.M) {
	if _, err := server.Build(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	// Remove the limit on idle HTTP connections. Otherwise parallel tests would evict each other's
	// connections.
	http.DefaultTransport.(*http.Transport).MaxIdleConns = 0
	// By default, a process that was built with the race detector sleeps for a second when it
	// exits.
	os.Setenv("GORACE", "atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	// With cgo, the store allocates its caches with malloc. Limit malloc to one arena, because with
	// many arenas a node would retain nearly three times as much memory.
	os.Setenv("MALLOC_ARENA_MAX", "1")
	redis.SetLogger(discardLogger{}) // Some tests stop nodes on purpose, and go-redis would log that.
	os.Exit(m.Run())
}

// BinaryPath returns the path of the gopush binary under test.
func BinaryPath() string {
	path, _ := server.Build() // Main has checked the error.
	return path
}

// discardLogger is a logger for go-redis that discards everything.
type discardLogger struct{}

func (discardLogger) Printf(context.Context, string, ...any) {}
