package redistest

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// StartEcho starts a redis-server with all commands disabled except PING, ECHO and QUIT, and
// returns its address. The server quotes any other command in an error reply. It keeps no state, so
// a test can safely send it any input.
func StartEcho(t testing.TB) string {
	t.Helper()
	c, err := dial(Start(t))
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	all, err := c.call("COMMAND", "LIST")
	if err != nil || len(all.elems) < 100 {
		t.Fatalf("COMMAND LIST = %v, %v", all, err)
	}
	var config strings.Builder
	for _, name := range all.elems {
		if known := slices.Contains([]string{"ping", "echo", "quit"}, name.text); !known && !strings.Contains(name.text, "|") {
			fmt.Fprintf(&config, "rename-command %s \"\"\n", name.text)
		}
	}
	file := filepath.Join(t.TempDir(), "redis.conf")
	if err := os.WriteFile(file, []byte(config.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return startConfigured(t, file)
}

// Talk connects to addr, writes the given data, and closes the write side. The data is split into
// separate writes at the offsets in cuts. Talk returns everything that the server sends until it
// closes the connection.
func Talk(addr, sent string, cuts ...int) (got string, err error) {
	c, err := net.DialTimeout("tcp", addr, waitTimeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(waitTimeout))
	for _, piece := range splitAt([]byte(sent), cuts) {
		if _, err := c.Write(piece); err != nil {
			break // The server has already closed the connection.
		}
	}
	_ = c.(*net.TCPConn).CloseWrite()
	all, err := io.ReadAll(c)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return string(all), err
	}
	return string(all), nil
}
