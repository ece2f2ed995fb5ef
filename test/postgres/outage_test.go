package postgres

import (
	"errors"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// launchNode is like startNode, but does not wait until the node is ready.
func launchNode(t *testing.T, db *server.Database, flags ...string) (n *testkit.Node, ready func() error) {
	t.Helper()
	if !slices.Contains(flags, "--ops") {
		flags = append(flags, "--ops", "127.0.0.1:0")
	}
	dir := t.TempDir()
	local := []string{"--data", dir, "--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--store-timeout", testkit.WaitTimeout.String()}
	return testkit.LaunchNode(t, dir, []string{testkit.BinaryPath()}, slices.Concat(local, testkit.PostgresFlags(db), flags)...)
}

func awaitLog(n *testkit.Node, text string) {
	n.T.Helper()
	if !testkit.Poll(func() bool { return strings.Contains(n.Stderr.String(), text) }) {
		n.T.Fatalf("the node has not logged %q:\n%s", text, n.Stderr)
	}
}

// pushUntilRefused pushes payload to key until the node refuses it, and /readyz gives the reason.
// It returns the IDs of the acknowledged messages.
func pushUntilRefused(n *testkit.Node, key, payload, reason string) (ids []int64) {
	n.T.Helper()
	var readyz string
	isRefused := testkit.Poll(func() bool {
		for range 20 {
			id, err := n.TryPushID(key, payload, "600")
			if err != nil {
				readyz = testkit.DoHTTP(n.T, "GET", n.OpsURL("/readyz"), "").Body
				return strings.Contains(readyz, reason)
			}
			ids = append(ids, id)
		}
		return false
	})
	if !isRefused {
		n.T.Fatalf("/readyz says %q, want %q; the log is:\n%s", readyz, reason, n.Stderr)
	}
	return ids
}

// expectRecovery checks that the node stores messages again, and still has the acknowledged ones.
func expectRecovery(n *testkit.Node, key string, acknowledged []int64) {
	n.T.Helper()
	awaitStoredPush(n, key)
	stored := n.StoredMessages(key)
	for _, id := range acknowledged {
		if !slices.ContainsFunc(stored, func(m testkit.StoredMessage) bool { return m.ID == id }) {
			n.T.Fatalf("the acknowledged message %d is lost", id)
		}
	}
	testkit.Eventually(n.T, "/readyz has no complaint", func() bool {
		return testkit.DoHTTP(n.T, "GET", n.OpsURL("/readyz"), "").Body == "ok\n"
	})
}

// The server is configured for asynchronous commits. The crash would lose the last commits if the
// node did not override synchronous_commit in its transactions.
func TestCrashOfDatabaseLosesNothing(t *testing.T) {
	t.Parallel()
	p := server.StartPostgres(t, "synchronous_commit=off", "wal_writer_delay=10s", "default_transaction_isolation=serializable")
	n := startNode(t, p.Database)
	ids := n.PushLabeled("k", 20, "before")
	p.Kill()
	pushUntilRefused(n, "k", "1", "connection refused")
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/k?expire=600"), "1"); a.Status != http.StatusServiceUnavailable {
		t.Errorf("a push without the database: %d %s, want status 503", a.Status, a.Body)
	}
	p.MustRestart()
	expectRecovery(n, "k", ids)
}

func TestReadOnlyDatabase(t *testing.T) {
	t.Parallel()
	p := server.StartPostgres(t)
	n := startNode(t, p.Database)
	ids := n.PushLabeled("k", 3, "before")
	p.Set("default_transaction_read_only", "on")
	ids = append(ids, pushUntilRefused(n, "k", "1", "default_transaction_read_only")...)
	p.Set("default_transaction_read_only", "off")
	expectRecovery(n, "k", ids)
}

func TestNewerFormatEndsNode(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	applySQL(t, db)
	db.Exec("UPDATE " + db.Schema + ".formats SET format = 99")
	n, ready := launchNode(t, db)
	if ready() == nil {
		t.Fatal("the node has started")
	}
	if exit, ok := errors.AsType[*exec.ExitError](n.Process.Wait()); !ok || exit.ExitCode() != 78 {
		t.Errorf("the node ended with %v, want the status 78", exit)
	}
	awaitLog(n, "has format 99")
}
