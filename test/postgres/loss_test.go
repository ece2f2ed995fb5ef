package postgres

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// After a failover with a loss, a Centrifuge client can subscribe from the position that history
// reports. A client with an older position still learns of the loss, and so does the operator.
func TestNodeRecoversFromAsynchronousFailover(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartStandby()
	n := startNode(t, primary.Database, "--postgres.url", server.PostgresURL(primary, standby))
	before := map[string]int64{"some lost": pushUntilStored(n, "some lost", "1"), "all lost": 0}
	standby.CatchUp(primary)
	standby.Detach()
	for key := range before {
		testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":%q}`, key)
		if _, err := n.TryPushID(key, "2", "600"); err != nil {
			t.Fatal(err)
		}
	}
	n.ExpectProblems()

	primary.Kill()
	standby.Promote()
	n.ExpectProblems("store_lost_data")
	subscribe := func(key string, offset int64) testkit.WireReply {
		return testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":%q,"recover":true,"offset":%d,"flag":2}`, key, offset)
	}
	for key, offset := range before {
		if r := subscribe(key, offset); r.Error.Code != 112 {
			t.Errorf("%s: subscribing from before the loss: %+v, want the error 112", key, r)
		}
		position := testkit.ConnectWire(t, n, "{}").Ask("history", `{"channel":%q}`, key).History.Offset
		if r := subscribe(key, position); !r.Subscribe.Recovered {
			t.Errorf("%s: subscribing from %d, which history has reported: %+v, want it recovered", key, position, r)
		}
	}
}

// The manual says to stop the nodes for a restore, so a node that starts afterwards must warn.
func TestNodeThatStartsAfterLossWarns(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	n := startNode(t, db)
	n.ExpectProblems()
	must(t, n.Stop())
	db.Exec("SELECT gopush.declare_loss()")

	n = startNode(t, db)
	n.ExpectProblems("store_lost_data")
	const cause = "declared by an operator"
	if status := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/status"), "").Body; !strings.Contains(status, cause) {
		t.Errorf("the status is %s, want the cause %q", status, cause)
	}
}

// A removal that finds nothing may repeat a removal that is visible although no standby has it.
func TestRemovalOfNothingNeedsTheStandby(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartSyncStandby()
	n := startNode(t, primary.Database)
	expectStatus := func(want int) {
		t.Helper()
		for _, path := range []string{"/v1/keys/k/webpush", "/v1/keys/k/receipts?user=ann"} {
			if reply := testkit.DoHTTP(t, "DELETE", n.AdminURL(path), ""); reply.Status != want {
				t.Errorf("DELETE %s: %d %s, want %d", path, reply.Status, reply.Body, want)
			}
		}
	}
	expectStatus(http.StatusOK)
	standby.Stop()
	n.ExpectProblems("store_unhealthy")
	expectStatus(http.StatusServiceUnavailable)
}
