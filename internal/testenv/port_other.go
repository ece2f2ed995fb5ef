//go:build !linux

package testenv

import (
	"net"
	"testing"
)

// FreeAddress returns a loopback address that nothing listens on. Only Linux can reserve the port,
// so on this system another program may take it before the test uses it.
func FreeAddress(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
