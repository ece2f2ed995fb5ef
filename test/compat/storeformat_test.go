package compat

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/store/redis"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// appendFirst appends the first message of the key "sent" directly to a store.
func appendFirst(t *testing.T, s store.Store, meta *message.Meta) {
	t.Helper()
	m := message.Message{Key: "sent", ID: message.IDAt(time.Now()), Expires: time.Now().Add(time.Hour), Payload: []byte(`"hi"`), Meta: meta}
	if err := s.Append(t.Context(), []store.Entry{{Message: m, MaxStored: 5000}})[0]; err != nil {
		t.Fatal(err)
	}
}

// expectFirst checks that the node reads the message of appendFirst.
func expectFirst(n *testkit.Node) {
	n.T.Helper()
	if got := n.AskRedis("XRANGE", "sent", "-", "+"); !strings.Contains(got, "hi") || strings.Contains(got, "alice") {
		n.T.Errorf("XRANGE answers %q, want the payload alone", got)
	}
}

func senderAlice() *message.Meta { return &message.Meta{Sender: &message.Sender{User: "alice"}} }

// useEmbeddedStore opens the store of a node that is not running, for the duration of use.
func useEmbeddedStore(t *testing.T, dir string, use func(*pebble.Store)) {
	t.Helper()
	s, err := pebble.Open(pebble.Config{Dir: filepath.Join(dir, "data")})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	use(s)
}

// moveThroughBackup backs up a node and restores the backup, both with the given binary. It returns
// the directory for a node that uses the restored data.
func moveThroughBackup(n *testkit.Node, binary string) string {
	dir := n.T.TempDir()
	file := filepath.Join(dir, "gopush.backup")
	testkit.RunToEnd(n.T, exec.Command(binary, "backup", file, "--admin", n.Admin[0]))
	testkit.RunToEnd(n.T, exec.Command(binary, "restore", file, "--data", filepath.Join(dir, "data")))
	return dir
}

func TestSecondReleaseReadsMessagesWithSendersInRedis(t *testing.T) {
	t.Parallel()
	released, addr := server.SecondRelease(t), server.StartRedis(t).Addr
	s, err := redis.Open(redis.Config{Addresses: []string{addr}, MaxPause: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	appendFirst(t, s, senderAlice())
	n := testkit.StartNodeWith(t, t.TempDir(), []string{released}, "--store", "redis", "--redis.address", addr)
	expectFirst(n)
	n.AskRedis("XGROUP", "CREATE", "sent", "g", "0")
	if got := n.AskRedis("XREADGROUP", "GROUP", "g", "c", "STREAMS", "sent", ">"); !strings.Contains(got, "hi") {
		t.Errorf("XREADGROUP answers %q, want the message", got)
	}
}

// Version 0.2.0 opens an embedded store with items, and keeps them through its own backup
// and restore.
func TestSecondReleaseKeepsItems(t *testing.T) {
	t.Parallel()
	released, dir := server.SecondRelease(t), t.TempDir()
	useEmbeddedStore(t, dir, func(s *pebble.Store) {
		appendFirst(t, s, nil)
		if err := s.PutItems(t.Context(), []store.Item{{Set: "test", Name: "a", Expires: time.Now().Add(time.Hour)}}); err != nil {
			t.Fatal(err)
		}
	})
	n := testkit.StartNodeWith(t, dir, []string{released})
	expectFirst(n)
	useEmbeddedStore(t, moveThroughBackup(n, released), func(s *pebble.Store) {
		if count, err := s.CountItems(t.Context(), "test"); count != 1 || err != nil {
			t.Errorf("CountItems = %d, %v, want 1", count, err)
		}
	})
}

// Once an embedded store has a message with a sender, version 0.2.0 refuses the store and
// its backups. It can still use the copy that the store has saved.
func TestSecondReleaseRefusesEmbeddedStoreWithSenders(t *testing.T) {
	t.Parallel()
	released, dir, back := server.SecondRelease(t), t.TempDir(), t.TempDir()
	n := testkit.StartNodeWith(t, dir, []string{released}, "--auth", "token")
	stored := storeData(n)
	n.Kill()
	file := filepath.Join(dir, "gopush.backup")
	useEmbeddedStore(t, dir, func(s *pebble.Store) {
		appendFirst(t, s, senderAlice())
		var backup strings.Builder
		if err := errors.Join(s.Backup(t.Context(), &backup), os.WriteFile(file, []byte(backup.String()), 0o600)); err != nil {
			t.Fatal(err)
		}
	})
	for _, args := range [][]string{
		{"serve", "--data", filepath.Join(dir, "data"), "--public", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--admin", "127.0.0.1:0"},
		{"restore", file, "--data", filepath.Join(dir, "restored")},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		if out, err := exec.CommandContext(ctx, released, args...).CombinedOutput(); err == nil || !strings.Contains(string(out), "format 5") {
			t.Errorf("gopush %s = %v, %s, want a refusal of format 5", args[0], err, out)
		}
		cancel()
	}
	copies, _ := filepath.Glob(filepath.Join(dir, "data", "format-4-*"))
	if len(copies) != 1 || os.Rename(copies[0], filepath.Join(back, "data")) != nil {
		t.Fatalf("the store has the copies %q, want one", copies)
	}
	expectData(testkit.StartNodeWith(t, back, []string{released}, "--auth", "token"), stored)
	expectData(testkit.StartNodeWith(t, dir, []string{thisVersion(t)}, "--auth", "token"), stored)
}
