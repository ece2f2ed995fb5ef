package apps

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestMarksSurviveCrashRollbackBackupAndCopies(t *testing.T) {
	t.Parallel()
	released, first := server.Released(t), newStore(t, "pebble")
	n := first.start(t)
	ids := pushForReceipts(n, "k", 4)
	changeInbox(n, "k", "ann", markBody("read", ids[1]))
	changeInbox(n, "k", "ann", markBody("archived", ids[2]))
	changeInbox(n, "k", "ann", `{"seen":"`+ids[3]+`","mute":"2100-01-01T00:00:00Z"}`)
	n.Kill()

	old := testkit.StartNodeWith(t, t.TempDir(), []string{released}, first.flags...)
	expectInbox(t, inboxURL(old, "k", "ann")+"&view=all", "", "4 3 2a 1r 2/1 2100-01-01T00:00:00Z")
	file, from := filepath.Join(t.TempDir(), "gopush.backup"), newStore(t, "pebble")
	testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "backup", file, "--admin", old.Admin[0]))
	testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "restore", file, "--data", from.flags[1]))
	for _, kind := range []string{"redis", "postgres"} {
		to := newStore(t, kind)
		expectCopy(t, from, to, 0, "")
		from = to
	}
	expectInbox(t, inboxURL(from.start(t), "k", "ann")+"&view=all", "", "4 3 2a 1r 2/1 2100-01-01T00:00:00Z")
}

func TestMarksAddNoStoreCallToAPush(t *testing.T) {
	t.Parallel()
	const key, pushes = "marked-key", 10
	addr := testkit.StartStore(t).Addr
	n := testkit.StartNode(t, "--store", "redis", "--redis.address", addr)
	changeInbox(n, key, "ann", markBody("read", pushForReceipts(n, key, 1)[1]))
	monitor := testkit.Dial(t, addr)
	monitor.Send("MONITOR\r\n")
	monitor.Expect("+OK\r\n")
	pushForReceipts(n, key, pushes)
	n.Push("final-key", "1", "")
	var calls []string
	_ = monitor.SetDeadline(time.Now().Add(testkit.WaitTimeout))
	for line := ""; !strings.Contains(line, "final-key"); {
		var err error
		if line, err = monitor.Reader.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(line, key) && !strings.Contains(line, " lua] ") {
			calls = append(calls, line)
		}
	}
	// The node's background work may add a few calls, but not one for each push.
	if len(calls) < pushes || len(calls) >= 2*pushes {
		t.Errorf("%d pushes made %d calls, want one each:\n%s", pushes, len(calls), calls)
	}
}

func TestInboxShowsTheCurrentVersionOfEachMessage(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	url := inboxURL(n, "k", "ann")
	first, likes := n.PushID("k", "1", ""), n.PushID("k", "2", "?replace=likes")
	n.Push("k", "3", "")
	expectInbox(t, url, markBody("read", first, likes), "1/1")
	n.Push("k", "22", "?replace=likes")
	edit := n.PushID("k", "11", "?edit="+first)
	expectInbox(t, url, "", "22 3 11r 2/2")
	expectInbox(t, url, markBody("unread", edit), "3/3")
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/messages?id="+first), "")
	expectInbox(t, url, "", "22 3 2/2")
}
