package postgres

import (
	"net/http"
	"strings"
	"testing"

	"gopush/client"
	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// startOnServers starts a cluster of two nodes whose URL names the primary and the standby.
func startOnServers(t *testing.T, primary, standby *server.Postgres) *testkit.Cluster {
	return startCluster(t, primary.Database, 2, expiringSessions(), "--postgres.url", server.PostgresURL(primary, standby))
}

// pushUntilStored repeats a push with one idempotency key until it is acknowledged, as a backend
// does during a failover. It returns the message ID.
func pushUntilStored(n *testkit.Node, key, payload string) int64 {
	n.T.Helper()
	var reply testkit.Response
	if !testkit.Poll(func() bool {
		reply = testkit.DoHTTP(n.T, "POST", n.AdminURL("/v1/push/"+key), payload, "Idempotency-Key", "push-"+payload)
		return reply.Status == http.StatusOK
	}) {
		n.T.Fatalf("push %s to %q: %d %s", payload, key, reply.Status, reply.Body)
	}
	id, err := message.ParseID(testkit.ParseJSON[struct{ ID string }](n.T, reply).ID)
	if err != nil {
		n.T.Fatal(err)
	}
	return id
}

func resumeAfter(n *testkit.Node, key string, id int64) *testkit.SDKSubscriber {
	return testkit.SubscribeSDK(n.T.Context(), "a client", client.Config{Addr: n.Public[0], Key: key, After: message.FormatID(id)})
}

// countGapsUpTo waits until s has the message, and returns the number of gap notices so far.
func countGapsUpTo(t *testing.T, s *testkit.SDKSubscriber, id int64) (gaps int) {
	t.Helper()
	testkit.Eventually(t, "the client has the last message", func() bool { return s.Has(message.FormatID(id)) })
	s.Locked(func() { gaps = len(s.Gaps) })
	return gaps
}

func TestSynchronousFailoverCausesNoGap(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartSyncStandby()
	c := startOnServers(t, primary, standby)
	owner, other := c.Members[0].Node, c.Members[1].Node
	key := c.KeyOf(c.Members[0])
	start := pushUntilStored(owner, key, "0")
	online := resumeAfter(other, key, start)
	before := pushUntilStored(other, key, "1")
	countGapsUpTo(t, online, before)

	primary.Kill()
	standby.Promote()
	if again := pushUntilStored(owner, key, "1"); again != before {
		t.Errorf("the repeated push has the ID %d, want %d", again, before)
	}
	after := pushUntilStored(other, key, "2")
	for _, s := range []*testkit.SDKSubscriber{online, resumeAfter(owner, key, start), resumeAfter(other, key, start)} {
		countGapsUpTo(t, s, after)
		s.Check(t, map[int64]string{before: `"1"`, after: `"2"`})
	}
}

func TestAsynchronousFailoverCausesGapNotices(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartStandby()
	c := startOnServers(t, primary, standby)
	owner, other := c.Members[0].Node, c.Members[1].Node
	keys := c.KeysOf(c.Members[0], 3, c.Members...)
	watched, unwatched, unknown := keys[0], keys[1], keys[2]
	kept := map[string]int64{watched: pushUntilStored(owner, watched, "1"), unwatched: pushUntilStored(owner, unwatched, "1")}
	kept[unknown] = kept[unwatched]
	online := resumeAfter(other, watched, kept[watched])
	standby.CatchUp(primary)
	standby.Detach()
	lost := map[string]int64{}
	for _, key := range keys {
		lost[key] = pushUntilStored(owner, key, "2")
	}
	countGapsUpTo(t, online, lost[watched])

	primary.Kill()
	standby.Promote()
	for _, key := range keys {
		for _, n := range []*testkit.Node{owner, other} {
			s := resumeAfter(n, key, kept[key])
			testkit.Eventually(t, "a client that has missed the lost message of "+key+" gets a gap notice", func() (ok bool) {
				s.Locked(func() { ok = len(s.Gaps) > 0 })
				return ok
			})
		}
		next := pushUntilStored(other, key, "3")
		if next <= lost[key] {
			t.Errorf("the next message of %q has the ID %d, want one above the lost %d", key, next, lost[key])
		}
		if key == watched {
			countGapsUpTo(t, online, next)
		}
		late := resumeAfter(other, key, next)
		if gaps := countGapsUpTo(t, late, pushUntilStored(owner, key, "4")); gaps > 0 {
			t.Errorf("a client that has a message of %q from after the failover gets %d gap notices", key, gaps)
		}
	}
	for _, key := range []string{unwatched, unknown} {
		if a := other.Why(key, message.FormatID(lost[key])); !strings.Contains(a.Text, "The store may have lost it") {
			t.Errorf("why for the lost message of %q says %q, want it to mention the loss", key, a.Text)
		}
	}
}

func TestMissingStandbyIsReportedAndUnstoredMessagesFlow(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartSyncStandby()
	c := startOnServers(t, primary, standby)
	owner, other := c.Members[0].Node, c.Members[1].Node
	key := c.KeyOf(c.Members[0])
	first := pushUntilStored(owner, key, "1")
	online := resumeAfter(other, key, first)
	second := pushUntilStored(owner, key, "2")
	countGapsUpTo(t, online, second)

	standby.Stop()
	for _, m := range c.Members {
		testkit.Eventually(t, m.Name+" reports the standby", func() bool { return m.MetricValue("gopush_store_healthy") == 0 })
	}
	testkit.Eventually(t, "the status names the cause", func() bool {
		problems := owner.Status().Problems
		return len(problems) > 0 && problems[0].Code == "store_unhealthy" && strings.Contains(problems[0].Text, "synchronous standby")
	})
	if reply := testkit.DoHTTP(t, "POST", owner.AdminURL("/v1/push/"+key), "3"); reply.Status != http.StatusServiceUnavailable {
		t.Errorf("a stored push gets %d %s, want 503", reply.Status, reply.Body)
	}
	resumed := resumeAfter(other, key, first)
	countGapsUpTo(t, resumed, second)
	unstored, err := owner.TryPushID(key, "4", "0")
	if err != nil {
		t.Fatal(err)
	}
	countGapsUpTo(t, online, unstored)

	standby.MustRestart()
	last := pushUntilStored(other, key, "5")
	for _, s := range []*testkit.SDKSubscriber{online, resumed} {
		countGapsUpTo(t, s, last)
		s.Check(t, map[int64]string{second: `"2"`, last: `"5"`})
	}
}

func TestNodeSurvivesDroppedSchema(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	n := startNode(t, db)
	seen := pushUntilStored(n, "k", "1")
	lost := pushUntilStored(n, "k", "2")
	conn := db.Connect()
	testkit.Eventually(t, "the schema is dropped without a deadlock", func() bool {
		_, err := conn.Exec(t.Context(), "DROP SCHEMA "+db.Schema+" CASCADE")
		return err == nil
	})
	next := pushUntilStored(n, "k", "3")
	if gaps := countGapsUpTo(t, resumeAfter(n, "k", seen), next); gaps == 0 || next <= lost {
		t.Errorf("the client has %d gap notices and the ID %d, want a notice and an ID above %d", gaps, next, lost)
	}
}
