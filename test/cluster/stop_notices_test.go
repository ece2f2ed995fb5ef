package cluster

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// A busy node nearly always has a client that has lost its network in the middle of a request.
func TestStopWithAStalledRequestReloadsNoPage(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Registry: storeRegistry})
	staying, stopping := c.Members[0], c.Members[1]
	openPage(staying)

	stalled := testkit.Dial(t, stopping.Admin[0])
	stalled.Send("POST /v1/push/k HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n")
	stalled.Expect("HTTP/1.1 100 Continue\r\n\r\n")
	if err := stopping.Stop(); err != nil {
		t.Fatal(err)
	}

	// A node notices within seven seconds that a process has ended without a last report.
	testkit.WaitOut(t, 9*time.Second)
}

// The store may still apply the deletion when the node has no links any more.
func TestStopWithAnUnfinishedDeletionReloadsPages(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	db := server.SharedPostgres(t)
	flags := []string{"--shutdown-timeout", "2s"}
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Registry: storeRegistry, Postgres: db, Flags: flags})
	staying, stopping := c.Members[0], c.Members[1]
	page := testkit.OpenStream(t, staying.Public[0], "/v1/sub/k?deletions=1")
	staying.Push("k", "1", "")
	page.Expect("k", "1")

	lock := db.Connect()
	_, err := lock.Exec(t.Context(), "BEGIN; SELECT FROM "+db.Schema+".keys FOR UPDATE")
	if err != nil {
		t.Fatal(err)
	}
	testkit.Dial(t, stopping.Admin[0]).Send("DELETE /v1/keys/k/messages HTTP/1.1\r\nHost: localhost\r\n\r\n")
	db.WaitFor("SELECT count(*) > 0 FROM pg_stat_activity WHERE $1 = ANY (pg_blocking_pids(pid))", lock.PgConn().PID())
	defer stopping.Kill()
	if err := stopping.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}

	if line := page.Line(); !strings.Contains(line, `"deleted"`) {
		t.Errorf("the page got %s, want a notice", line)
	}
}
