package node

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// On a full disk, the node rejects stored pushes with the reason, and everything else keeps
// working. It recovers by itself when space is freed.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	dir := testkit.MountSmallDisk(t, 48)
	n := testkit.StartNodeIn(t, dir)
	file := filepath.Join(dir, "fill")
	expectRejectsWhileFull(t, n, "no space left on device",
		func() { testkit.FillDisk(t, file, 1<<30) },
		func() { os.Remove(file) })
}

// The node behaves as on a full disk as soon as less than min_free_bytes is free.
func TestMinFreeBytes(t *testing.T) {
	t.Parallel()
	dir := testkit.MountSmallDisk(t, 64)
	n := testkit.StartNodeIn(t, dir, "--min-free-bytes", "16MiB")
	file := filepath.Join(dir, "fill")
	expectRejectsWhileFull(t, n, "min_free_bytes is 16777216",
		func() { testkit.FillDisk(t, file, 48<<20) }, // This leaves less than 16 MiB of free space.
		func() { os.Remove(file) })
}

// expectRejectsWhileFull checks that the node works at first, rejects stored pushes with the given
// reason after the function "fill" has run, and recovers after the function "free" has run.
func expectRejectsWhileFull(t *testing.T, n *testkit.Node, reason string, fill, free func()) {
	d := &diskTest{n: n, subscriber: n.Subscribe("k", "", "1", "0")}
	for range 20 {
		if a := d.store(t); a.Status != http.StatusOK {
			t.Fatalf("refused with free space on the disk: %d %s", a.Status, a.Body)
		}
	}
	fill()
	var refused testkit.Response
	// Retry, because the first push that fails may report an unknown outcome instead of the disk
	// error.
	testkit.Eventually(t, "a push is refused because of the disk", func() bool {
		refused = d.store(t)
		return refused.Status == http.StatusServiceUnavailable && strings.Contains(refused.Body, reason)
	})
	if !strings.Contains(refused.Body, `"code":"unavailable"`) {
		t.Errorf("refused with %s, want the code unavailable", refused.Body)
	}
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/1/admin/push/private?key=k&expire=600"), "1"); a.Body != `{"ret":65535}` {
		t.Errorf("the gopush-cluster-compatible push is answered %d %s, want ret 65535", a.Status, a.Body)
	}
	if got := xadd(n, "k", "x"); !strings.HasPrefix(got, "-ERR nothing was done, try again later") {
		t.Errorf("XADD is answered %q, want an error that says that nothing was done", got)
	}
	expectReady(t, n, http.StatusServiceUnavailable, reason)
	if a := testkit.DoHTTP(t, "GET", n.OpsURL("/livez"), ""); a.Status != http.StatusOK {
		t.Errorf("/livez answers %d %s, want 200: a restart would not help", a.Status, a.Body)
	}
	n.Push("k", `"live"`, "?expire=0")
	d.expect(t, `"live"`)
	d.check(t, n)

	free()
	testkit.Eventually(t, "a push is stored again", func() bool { return d.store(t).Status == http.StatusOK })
	testkit.Eventually(t, "the node is ready again", func() bool { return testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), "").Status == http.StatusOK })
	d.check(t, n)
	d.check(t, n.Restart())
}

// xadd stores a message with XADD and returns the first line of the reply.
func xadd(n *testkit.Node, key, payload string) string {
	n.T.Helper()
	p := testkit.Dial(n.T, n.Admin[0])
	defer p.Close()
	p.Send(testkit.EncodeCommand("XADD", key, "*", "msg", payload))
	line, err := p.Reader.ReadString('\n')
	if err != nil {
		n.T.Fatalf("XADD: %v", err)
	}
	return strings.TrimSpace(line)
}

// diskTest pushes messages and records which ones were acknowledged.
type diskTest struct {
	n          *testkit.Node
	subscriber *testkit.RawConn
	pushed     int
	kept       []string
}

// store pushes a stored message. If the push is acknowledged, it checks that the subscriber
// receives the message.
func (d *diskTest) store(t *testing.T) testkit.Response {
	t.Helper()
	d.pushed++
	payload := fmt.Sprintf(`"%d %s"`, d.pushed, strings.Repeat("x", 20_000))
	a := testkit.DoHTTP(t, "POST", d.n.AdminURL("/v1/push/k?expire=600"), payload)
	if a.Status == http.StatusOK {
		d.kept = append(d.kept, payload)
		d.expect(t, payload)
	}
	return a
}

// expect reads the subscriber's messages up to payload. It skips messages that were stored although
// their push was not acknowledged.
func (d *diskTest) expect(t *testing.T, payload string) {
	t.Helper()
	for {
		m := d.subscriber.Next()
		if string(m.Msg) == payload {
			return
		}
		if slices.Contains(d.kept, string(m.Msg)) {
			t.Fatalf("got %.10s… again, want %.10s…", m.Msg, payload)
		}
	}
}

// check verifies that all acknowledged messages can be read from n, in order.
func (d *diskTest) check(t *testing.T, n *testkit.Node) {
	t.Helper()
	left := d.kept
	for _, m := range n.StoredMessages("k") {
		if len(left) > 0 && m.Payload == left[0] {
			left = left[1:]
		}
	}
	if len(left) > 0 {
		t.Errorf("%d of %d messages that were acknowledged cannot be read, the first %.10s…", len(left), len(d.kept), left[0])
	}
}

// expectReady checks the response of /readyz.
func expectReady(t *testing.T, n *testkit.Node, status int, reason string) {
	t.Helper()
	if a := testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Status != status || !strings.Contains(a.Body, reason) {
		t.Errorf("/readyz answers %d %s, want %d and %q", a.Status, a.Body, status, reason)
	}
}
