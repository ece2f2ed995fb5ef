package node

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gopush/internal/config"
	"gopush/internal/store/pebble"
)

func TestPipelineSharesSyncsOfTheEmbeddedStore(t *testing.T) {
	t.Parallel()
	var syncs atomic.Int64
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSyncData {
			syncs.Add(1)
		}
		return nil
	}))
	conn := dialNodeOnDisk(t, disk)

	// Each reply but the first of a round depends on the command before it.
	const rounds = 50
	var requests, want strings.Builder
	for i := range rounds {
		fmt.Fprintf(&requests, "XGROUP CREATE k%d g 0 MKSTREAM\r\nXGROUP CREATECONSUMER k%[1]d g c\r\nXACK k%[1]d g 1-0\r\n", i)
		fmt.Fprintf(&requests, "XDEL k%d 1-0\r\nXTRIM k%[1]d MAXLEN 0\r\nXGROUP DESTROY k%[1]d g\r\nDEL k%[1]d\r\nDEL k%[1]d\r\n", i)
		want.WriteString("+OK\r\n:1\r\n:0\r\n:0\r\n:0\r\n:1\r\n:1\r\n:0\r\n")
	}
	before := syncs.Load()
	if _, err := io.WriteString(conn, requests.String()); err != nil {
		t.Fatal(err)
	}
	replies := bufio.NewReader(conn)
	for line := range strings.Lines(want.String()) {
		if got, err := replies.ReadString('\n'); got != line {
			t.Fatalf("the reply is %q, %v, want %q", got, err, line)
		}
		if syncs.Load() == before {
			t.Fatal("a reply has arrived before the sync")
		}
	}
	if n := syncs.Load() - before; n > rounds/2 {
		t.Errorf("%d commands have used %d syncs, want a few", 8*rounds, n)
	}
}

// dialNodeOnDisk runs a node with the embedded store on disk, and connects to its admin listener.
func dialNodeOnDisk(t *testing.T, disk vfs.FS) net.Conn {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := pebble.Open(pebble.Config{Dir: "data", FS: disk, Tick: time.Hour})
	check(err)
	cfg, err := config.Load([]string{
		"--public=127.0.0.1:0", "--admin=127.0.0.1:0", "--ops=127.0.0.1:0", "--store-timeout=1m", "--first-packet-timeout=1m", "--data", t.TempDir(),
	}, nil)
	check(err)
	n, err := Program{Machine: Machine{Store: s}}.Open(t.Context(), cfg, slog.New(slog.DiscardHandler), new(slog.LevelVar))
	check(err)

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		check(<-done)
	})
	<-n.Ready()

	conn, err := net.Dial("tcp", n.Addrs().Admin[0].String())
	check(err)
	t.Cleanup(func() { conn.Close() })
	return conn
}
