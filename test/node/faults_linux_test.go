package node

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// While the disk fails, the node rejects stored pushes with the reason, and everything else keeps
// working. It recovers by itself when the disk works again.
func TestDiskErrors(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ order, reason string }{
		{"fail write EIO", "input/output error"},
		{"fail sync EIO", "input/output error"},
		{"fail write,sync ENOSPC", "no space left on device"},
	} {
		t.Run(c.order, func(t *testing.T) {
			t.Parallel()
			b := testkit.StartFaultyNode(t, "", t.TempDir(), false)
			expectRejectsWhileFull(t, b.Node, c.reason, func() { b.Inject(c.order) }, func() { b.Inject("fail none") })
		})
	}
}

// Intermittent disk errors during pushes lose no acknowledged message.
func TestIntermittentDiskErrors(t *testing.T) {
	t.Parallel()
	b := testkit.StartFaultyNode(t, "", t.TempDir(), true, "--max-stored-per-key", "100000")
	d := &diskTest{n: b.Node, subscriber: b.Subscribe("k", "", "1", "0")}
	for i := range 15 {
		b.Inject([]string{"fail sync EIO", "fail write EIO", "fail read,write,sync EIO", "fail write ENOSPC", "slow 20ms"}[i%5])
		d.store(t)
		d.store(t)
		b.Inject("fail none")
		testkit.Eventually(t, "a push is stored again", func() bool { return d.store(t).Status == http.StatusOK })
	}
	d.check(t, b.Node)
	b.Inject("power 50")
	d.check(t, testkit.StartNodeIn(t, b.Dir))
}

// While the disk stalls, unstored messages are delivered and stored pushes wait. A stored push
// fails after store_timeout.
func TestStalledDisk(t *testing.T) {
	t.Parallel()
	t.Run("for less than store_timeout", func(t *testing.T) {
		t.Parallel()
		b := testkit.StartFaultyNode(t, "", t.TempDir(), false, "--store-timeout", "5m")
		d := &diskTest{n: b.Node, subscriber: b.Subscribe("k", "", "1", "0")}
		d.store(t)
		b.Inject("stall on")
		stored := make(chan error, 1)
		go func() { stored <- b.TryPush("other", `"stored"`, "?expire=600") }()
		for i := range 20 {
			live := fmt.Sprintf(`"live %d"`, i)
			b.Push("k", live, "?expire=0")
			d.expect(t, live)
		}
		select {
		case err := <-stored:
			t.Errorf("a push that is to be stored was answered while the disk stalled: %v", err)
		default:
		}
		b.Inject("stall off")
		if err := <-stored; err != nil {
			t.Errorf("a push that waited for the disk: %v", err)
		}
		b.ExpectInfo("other", 1, 0)
		d.check(t, b.Node)
	})
	t.Run("for longer", func(t *testing.T) {
		t.Parallel()
		// The timeout also applies while the disk works, so it must outlast a stall of the machine.
		b := testkit.StartFaultyNode(t, "", t.TempDir(), false, "--store-timeout", "3s")
		d := &diskTest{n: b.Node, subscriber: b.Subscribe("k", "", "1", "0")}
		d.store(t)
		b.Inject("stall on")
		// The first push stalls the store. The others arrive after it has timed out.
		expectPushesTimeOut(b.Node, 1)
		expectPushesTimeOut(b.Node, 4)
		b.Push("other", `"live"`, "?expire=0")
		b.Inject("stall off")
		testkit.Eventually(t, "a push is stored again", func() bool { return d.store(t).Status == http.StatusOK })
		d.check(t, b.Node)
		d.check(t, b.Restart())
	})
}

// expectPushesTimeOut sends count stored pushes at once, and checks that all of them fail.
func expectPushesTimeOut(n *testkit.Node, count int) {
	n.T.Helper()
	results := make(chan error, count)
	for range count {
		go func() { results <- n.TryPush("k", `"stalled"`, "?expire=600") }()
	}
	for range count {
		if got := fmt.Sprint(<-results); !strings.HasSuffix(got, "503 Service Unavailable") && !strings.HasSuffix(got, "504 Gateway Timeout") {
			n.T.Errorf("a push past store_timeout: %s, want 503, or 504 where its outcome is not known", got)
		}
	}
}

// Every acknowledged message survives a power loss, once and in order, however much of the unsynced
// data survives. No message ID is used again, even if the clock is wrong after the restart.
func TestPowerLoss(t *testing.T) {
	t.Parallel()
	flags := []string{"--max-stored-per-key", "100000"}
	l, dir := testkit.NewLedger("shared", "a", "b"), t.TempDir()
	for i, loss := range []string{"", "power 50", "power 0", "power 100", "", "power 20"} {
		b := testkit.StartFaultyNode(t, "", dir, true, flags...)
		b.Inject(fmt.Sprint("clock ", []string{"0s", "2m", "-2m"}[i%3]))
		ended := l.Watch(b.Node, "shared")
		l.PublishUntil(b.Node, 6, 100, func() {
			b.Inject("clock 0s")
			if loss == "" {
				b.Kill()
			} else {
				b.Inject(loss)
			}
		})
		<-ended
		n := testkit.StartNodeIn(t, dir, flags...)
		l.Check(t, n)
		n.Kill()
	}
}

// This test shows that the method of TestPowerLoss can detect a loss. It runs a node that
// acknowledges pushes before it syncs them, and expects messages to be missing.
func TestDroppedSyncIsDetected(t *testing.T) {
	t.Parallel()
	l, dir := testkit.NewLedger("shared", "a", "b"), t.TempDir()
	b := testkit.StartFaultyNode(t, "sync", dir, true)
	l.PublishAndKill(b.Node, 6, 100)
	// An ordinary node would refuse to start if the end mark of a journal was lost too.
	restarted := testkit.StartFaultyNode(t, "sync", dir, false)
	if lost := l.CountLost(restarted.Node); lost == 0 {
		t.Errorf("a node that does not sync lost nothing of %d pushes when the power was: this test finds nothing", l.Pushed)
	}
}

// When the clock jumps, message IDs still increase. Expired messages cannot be read, and the other
// messages can.
func TestClockJumpsKeepIDsIncreasing(t *testing.T) {
	t.Parallel()
	b := testkit.StartFaultyNode(t, "", t.TempDir(), false)
	p := b.Subscribe("k", "", "1", "0")
	last := int64(0)
	var ids []int64
	for i, ahead := range []string{"0s", "2m", "-1h", "-2h", "3m", "0s"} {
		b.Inject("clock " + ahead)
		for _, expire := range []string{"100000", "0"} {
			id, err := b.TryPushID("k", fmt.Sprint(i), expire)
			if err != nil {
				t.Fatalf("push with the clock %s ahead: %v", ahead, err)
			}
			if m := p.Next(); id <= last || m.ID != id {
				t.Errorf("with the clock %s ahead ID %d arrived after %d, and the subscriber got %d", ahead, id, last, m.ID)
			}
			last = id
			if expire != "0" {
				ids = append(ids, id)
			}
		}
	}
	expectStoredIDs(b.Node, "k", ids...)
	b.Push("brief", `"x"`, "?expire=60")
	b.ExpectInfo("brief", 1, 0)
	b.Inject("clock 2m")
	if got := b.StoredMessages("brief"); len(got) != 0 {
		t.Errorf("%v are read after they have expired", got)
	}
	expectStoredIDs(b.Node, "k", ids...)
	n := b.Restart() // The new process uses the machine's real clock.
	expectStoredIDs(n, "k", ids...)
	if id, err := n.TryPushID("k", "1", "600"); err != nil || id <= last {
		t.Errorf("after a restart ID %d, %v, arrived after %d", id, err, last)
	}
}

// expectStoredIDs checks the IDs of the stored messages of key.
func expectStoredIDs(n *testkit.Node, key string, want ...int64) {
	n.T.Helper()
	var got []int64
	for _, m := range n.StoredMessages(key) {
		got = append(got, m.ID)
	}
	if !slices.Equal(got, want) {
		n.T.Errorf("%s has the messages %d, want %d", key, got, want)
	}
}

// When the node runs out of file descriptors, existing connections keep working and new ones wait.
// Stored pushes are rejected once the store needs a new file. The node recovers by itself when
// descriptors are available again, and no acknowledged message is lost.
func TestNodeRecoversFromDescriptorExhaustion(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--max-stored-per-key", "100000")
	subscriber, pusher := n.Subscribe("k", "", "1"), testkit.Dial(t, n.Admin[0])
	pusher.Send(testkit.EncodeCommand("PUBLISH", "k", "1"))
	pusher.Expect(":1\r\n")
	subscriber.Next()
	limit := func(most uint64) (was uint64) {
		var l unix.Rlimit
		if err := unix.Prlimit(n.Cmd.Process.Pid, unix.RLIMIT_NOFILE, nil, &l); err != nil {
			t.Fatal(err)
		}
		l.Cur, was = most, l.Cur
		if err := unix.Prlimit(n.Cmd.Process.Pid, unix.RLIMIT_NOFILE, &l, nil); err != nil {
			t.Fatal(err)
		}
		return was
	}
	was := limit(8)
	waiting := testkit.Dial(t, n.Public[0])
	waiting.Send(testkit.EncodeCommand("sub", "late", "60"))

	payload, kept, refusal := strings.Repeat("x", 64<<10), 0, ""
	// Push until the store must flush a memtable to a new file.
	for i := 0; refusal == "" && i < 2000; i++ {
		pusher.Send(testkit.EncodeCommand("XADD", "stored", "*", "msg", payload))
		line, err := pusher.Reader.ReadString('\n')
		switch {
		case err != nil:
			t.Fatal(err)
		case strings.HasPrefix(line, "-"):
			refusal = line
		default:
			kept++
			if _, err := pusher.Reader.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
		}
	}
	logs := func(text string) bool {
		return testkit.Poll(func() bool { return strings.Contains(n.Stderr.String(), text) })
	}
	if !strings.HasPrefix(refusal, "-ERR ") || !logs("too many open files") {
		t.Errorf("after %d messages were stored without a descriptor one is refused with %q, want an error, and too many open files in the log:\n%s", kept, refusal, n.Stderr)
	}
	for range 10 {
		pusher.Send(testkit.EncodeCommand("PUBLISH", "k", "2"))
		pusher.Expect(":1\r\n")
		subscriber.Next()
	}

	limit(was)
	waiting.Expect("+h\r\n")
	if !logs("accept failed") {
		t.Errorf("the failed accepts are not logged:\n%s", n.Stderr)
	}
	testkit.Eventually(t, "a push is stored again", func() bool { return strings.HasPrefix(xadd(n, "stored", payload), "$") })
	expectReady(t, n, http.StatusOK, "")
	if got := len(n.StoredMessages("stored")); got < kept+1 || got > kept+2 {
		t.Errorf("%d messages are stored, %d were acknowledged, and one was refused", got, kept+1)
	}
	if got := len(n.Restart("--max-stored-per-key", "100000").StoredMessages("stored")); got < kept+1 {
		t.Errorf("%d messages are stored after a restart, %d were acknowledged", got, kept+1)
	}
}
