package node

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// With Type=notify-reload, the node notifies systemd when it is ready, when it has reloaded its
// configuration (and whether that failed), and when it stops.
func TestSystemdIsNotified(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(dir, "notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	socket.SetReadDeadline(time.Now().Add(2 * testkit.WaitTimeout))
	expect := func(want ...string) {
		t.Helper()
		datagram := make([]byte, 4096)
		size, err := socket.Read(datagram)
		if err != nil {
			t.Fatalf("%v, want %q", err, want)
		}
		lines := strings.Split(strings.TrimSuffix(string(datagram[:size]), "\n"), "\n")
		if len(lines) != len(want) {
			t.Fatalf("systemd receives %q, want %q", lines, want)
		}
		for i := range want {
			if !strings.HasPrefix(lines[i], want[i]) {
				t.Errorf("systemd receives %q, want %q", lines, want)
			}
		}
	}
	file := filepath.Join(dir, "gopush.toml")
	testkit.WriteFile(t, file, nil)
	command := []string{"env", "NOTIFY_SOCKET=" + socket.LocalAddr().String(), testkit.BinaryPath()}
	n := testkit.StartNodeWith(t, dir, command, "--config", file)
	expect("READY=1", "STATUS=")
	for _, change := range []struct{ text, status string }{
		{"log_level = 'loud'", "configuration not reloaded; the old one stays: 1 mistake in the configuration: log_level"},
		{"log_level = 'debug'", ""},
		{"loops = 3", "these settings need a restart: loops"},
	} {
		testkit.WriteFile(t, file, []byte(change.text))
		n.Reload("reloaded")
		expect("RELOADING=1", "MONOTONIC_USEC=")
		expect("READY=1", "STATUS="+change.status)
	}
	if err := n.Cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	expect("STOPPING=1")
}
