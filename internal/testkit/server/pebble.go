package server

import (
	"sync"
	"testing"
)

const pebbleCommands = "github.com/letsencrypt/pebble/v2/cmd/"

var (
	pebbleBinary  = sync.OnceValues(func() (string, error) { return buildPackage("", "tools", pebbleCommands+"pebble") })
	dnsStubBinary = sync.OnceValues(func() (string, error) { return buildPackage("", "tools", pebbleCommands+"pebble-challtestsrv") })
)

// PebbleTools builds Pebble, the test CA of Let's Encrypt, and its DNS stub, and returns their
// paths. The embedded store has the same name, but is not related.
func PebbleTools(t testing.TB) (ca, dnsStub string) {
	t.Helper()
	return mustBuildTool(t, pebbleBinary), mustBuildTool(t, dnsStubBinary)
}
