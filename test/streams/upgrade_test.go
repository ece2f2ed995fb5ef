package streams

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// producer returns the headers of an append with the given sequence number.
func producer(seq string) []string {
	return []string{"Producer-Id", "model", "Producer-Epoch", "0", "Producer-Seq", seq}
}

// storeStreams stores an open stream with a producer, a stopped one, and a fork whose source is
// deleted. It returns the offset after the first append to the open stream.
func storeStreams(t *testing.T, n *testkit.Node) (offset string) {
	t.Helper()
	open, stopped, source := create(t, n, "open", "Stream-TTL", "3600"), create(t, n, "stopped"), create(t, n, "source")
	first := open.admin("POST", "1", producer("0")...)
	expect(t, first, http.StatusOK, "")
	expect(t, open.admin("POST", "2", producer("1")...), http.StatusOK, "")
	stopped.append("1")
	expect(t, stopped.admin("POST", "", "Stream-Stop", "true"), http.StatusNoContent, "")
	source.append("1")
	create(t, n, "fork", "Stream-Forked-From", source.path()).append("2", "Stream-Closed", "true")
	expect(t, source.admin("DELETE", ""), http.StatusNoContent, "")
	return first.Header.Get("Stream-Next-Offset")
}

// expectStreams checks what storeStreams has stored, and that the producer can continue. The open
// stream must have the given values after the offset.
func expectStreams(t *testing.T, n *testkit.Node, offset, values string) (open stream) {
	t.Helper()
	open = stream{t, n, "open"}
	expect(t, open.admin("POST", "2", producer("1")...), http.StatusNoContent, "") // This is a repetition.
	expect(t, open.public("GET", "?offset="+offset), http.StatusOK, values, "Stream-Closed", "")
	expect(t, open.public("HEAD", ""), http.StatusOK, "", "Stream-TTL", "3600")
	expect(t, stream{t, n, "stopped"}.public("GET", ""), http.StatusOK, "[1]", "Stream-Closed-Reason", "stopped")
	expect(t, stream{t, n, "fork"}.public("GET", ""), http.StatusOK, "[1,2]", "Stream-Closed", "true")
	expect(t, stream{t, n, "source"}.public("GET", ""), http.StatusGone, "stream_deleted")
	return open
}

func TestStreamsSurviveTheUpgradeAndTheReturn(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		released, dir := []string{server.Released(t)}, t.TempDir()
		n := testkit.StartNodeWith(t, dir, released, store...)
		offset := storeStreams(t, n)
		n = n.Restart(store...)
		expect(t, expectStreams(t, n, offset, "[2]").admin("POST", "3", producer("2")...), http.StatusOK, "")
		n.Kill()
		expectStreams(t, testkit.StartNodeWith(t, dir, released, store...), offset, "[2,3]")
	})
}

func TestStreamsOfEarlierReleasesSurviveTheUpgrade(t *testing.T) {
	t.Parallel()
	server.ForEachRelease(t, "0.4.0", checkStreamsSurviveTheUpgrade)
}

func checkStreamsSurviveTheUpgrade(t *testing.T, released string) {
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		old := testkit.StartNodeWith(t, t.TempDir(), []string{released}, store...)
		offset := storeStreams(t, old)
		open := expectStreams(t, old.Restart(store...), offset, "[2]")
		expect(t, open.admin("POST", "3", producer("2")...), http.StatusOK, "")
	})
}

func TestStreamsAreRestoredFromABackupOfTheReleasedVersion(t *testing.T) {
	t.Parallel()
	server.ForEachRelease(t, "0.4.0", checkStreamsAreRestored)
}

func checkStreamsAreRestored(t *testing.T, released string) {
	t.Parallel()
	dir := t.TempDir()
	old := testkit.StartNodeWith(t, t.TempDir(), []string{released})
	offset, file := storeStreams(t, old), filepath.Join(dir, "gopush.backup")
	testkit.RunToEnd(t, exec.Command(released, "backup", file, "--admin", old.Admin[0]))
	testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "restore", file, "--data", filepath.Join(dir, "data")))
	open := expectStreams(t, testkit.StartNodeIn(t, dir), offset, "[2]")
	expect(t, open.admin("POST", "3", producer("2")...), http.StatusOK, "")
}

// Each node of a cluster with both versions serves the streams that the other node owns.
func TestStreamsInAClusterWithTheReleasedVersion(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		cfg.Nodes, cfg.Idle = 2, true
		c := testkit.NewCluster(t, cfg)
		c.Members[0].Binary = server.Released(t)
		c.StartAll()
		for i, owner := range c.Members {
			other := c.Members[1-i]
			written := create(t, other.Node, c.KeyOf(owner))
			events := written.follow("")
			stream{t, owner.Node, written.key}.append("1")
			expectEvent(t, events, "data", "[1]")
			written.append("2", "Stream-Closed", "true")
			expect(t, stream{t, owner.Node, written.key}.public("GET", ""), http.StatusOK, "[1,2]", "Stream-Closed", "true")
		}
	})
}
