package postgres

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// outboxFlags returns the flags for a node with the embedded store that reads the outbox in db.
func outboxFlags(db *server.Database, more ...string) []string {
	return append([]string{
		"--store", "pebble", "--store-timeout", testkit.WaitTimeout.String(),
		"--postgres.outbox", "--postgres.url", db.URL(), "--postgres.schema", db.Schema,
	}, more...)
}

func inSchema(db *server.Database, sql string) string {
	return strings.ReplaceAll(sql, "gopush.", db.Schema+".")
}

// waitForOutbox waits until a node has created the outbox. On a busy machine, the node may be ready
// before that.
func waitForOutbox(db *server.Database) {
	db.WaitFor(inSchema(db, "SELECT to_regclass('gopush.outbox') IS NOT NULL"))
}

func waitForEmptyOutbox(db *server.Database) {
	db.WaitFor(inSchema(db, "SELECT count(*) = 0 FROM gopush.outbox"))
}

// keepOutboxRows makes every DELETE on the outbox fail until release is called. A node can then
// push a message, but cannot delete its row.
func keepOutboxRows(db *server.Database) (release func()) {
	db.Exec(inSchema(db, `CREATE FUNCTION gopush.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no deletes''; END';
		CREATE TRIGGER refuse BEFORE DELETE ON gopush.outbox EXECUTE FUNCTION gopush.refuse()`))
	return func() { db.Exec(inSchema(db, "DROP TRIGGER refuse ON gopush.outbox")) }
}

func expectNumbersStored(t *testing.T, n *testkit.Node, key string, last int) {
	t.Helper()
	var got []string
	for _, m := range n.StoredMessages(key) {
		got = append(got, m.Payload)
	}
	if !slices.Equal(got, testkit.NumberRange(1, last)) {
		t.Errorf("key %q has %q, want 1 to %d", key, got, last)
	}
}

func TestOutboxManual(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	block := func(name string) string { return testkit.DocsBlock(t, "docs/features/outbox.md", "sql "+name) }
	n := testkit.StartNode(t, outboxFlags(db)...)
	subscriber := n.Subscribe("user-17")
	expect := func(want string) {
		t.Helper()
		if got := string(subscriber.Next().Msg); got != strconv.Quote(want) {
			t.Errorf("the subscriber got %s, want %s", got, want)
		}
	}
	waitForOutbox(db)
	db.Exec(block("try"))
	expect(`{"text":"hi"}`)
	db.Exec(block("trigger"))
	expect(`{"id":1,"user_id":17,"status":"paid"}`)

	// The first message asks for a wake-up notification (wake_after). This node has no receiver for
	// wake-ups configured, so it rejects that message.
	db.Exec(`SELECT gopush.push('user-17', '{"n":1}', wake_after => '1 minute'), gopush.push('user-17', '{"n":2}')`)
	expect(`{"n":2}`)
	n.ExpectProblems("outbox_rejected")
	var key, reason string
	db.Scan(block("rejected"), nil, &key, &reason)
	if key != "user-17" || !strings.Contains(reason, "wake_after") {
		t.Errorf("the rejected row has the key %q and the reason %q, want user-17 and wake_after", key, reason)
	}
	waitForEmptyOutbox(db)
	n = n.Restart(outboxFlags(db, "--events")...)
	subscriber = n.Subscribe("user-17")
	db.Exec(block("again"))
	expect(`{"n":1}`)
	n.ExpectProblems()
}

func TestOutboxFollowsReloadedLimits(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte("max_message_bytes = 10\n"))
	n := testkit.StartNode(t, outboxFlags(db, "--config", file, "--events")...)
	waitForOutbox(db)
	db.WaitFor(inSchema(db, "SELECT max_message_bytes = 10 AND reserved_key = '$gopush:events' FROM gopush.outbox_limits"))
	testkit.WriteFile(t, file, []byte("max_message_bytes = \"2MiB\"\n"))
	n.Reload("reloaded")
	db.WaitFor(inSchema(db, "SELECT max_message_bytes = 2 << 20 FROM gopush.outbox_limits"))
	db.Exec(inSchema(db, "SELECT gopush.push('k', repeat('x', 2 << 20))"))
	waitForEmptyOutbox(db)
	n.ExpectInfo("k", 1, 0)
}

func TestOutboxNodeServesWhileDatabaseIsDown(t *testing.T) {
	t.Parallel()
	p := server.StartPostgres(t)
	p.Stop()
	n := testkit.StartNode(t, outboxFlags(p.Database)...)
	n.ExpectDelivery("over-http")
	n.ExpectProblems("outbox_delayed")

	p.MustRestart()
	waitForOutbox(p.Database)
	n.ExpectProblems()
	p.Exec(inSchema(p.Database, "SELECT gopush.push('k', '1')"))
	waitForEmptyOutbox(p.Database)
	expectNumbersStored(t, n, "k", 1)
}

func TestOutboxSurvivesKillBetweenPushAndDelete(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	n := testkit.StartNode(t, outboxFlags(db)...)
	waitForOutbox(db)
	release := keepOutboxRows(db)
	db.Exec(inSchema(db, "SELECT gopush.push('k', n::text) FROM generate_series(1, 50) n"))
	testkit.Eventually(t, "the node pushes", func() bool { return n.MetricValue(outboxPushed) == 50 })
	n.Kill()
	release()
	db.Exec(inSchema(db, "SELECT gopush.push('k', n::text) FROM generate_series(51, 100) n"))

	n = testkit.StartNodeIn(t, n.Dir, outboxFlags(db)...)
	waitForEmptyOutbox(db)
	expectNumbersStored(t, n, "k", 100)
}

const outboxPushed = `gopush_outbox_messages_total{outcome="pushed"}`

// The leader, which reads the outbox, dies after it has pushed messages to keys on all nodes, but
// before it has deleted their rows.
func TestOutboxSurvivesChangeOfLeader(t *testing.T) {
	t.Parallel()
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		db := server.SharedPostgres(t)
		killOutboxReader(t, db, startCluster(t, db, 3, expiringSessions(), "--postgres.outbox"))
	})
	t.Run("redis", func(t *testing.T) {
		t.Parallel()
		db := server.SharedPostgres(t)
		killOutboxReader(t, db, startCluster(t, nil, 3, expiringSessions(), "--postgres.outbox", "--postgres.url", db.URL(), "--postgres.schema", db.Schema))
	})
}

func killOutboxReader(t *testing.T, db *server.Database, c *testkit.Cluster) {
	keys := c.KeysOfAll(c.Members...)
	push := func(first, last int) {
		db.Exec(inSchema(db, "SELECT gopush.push(key, n::text) FROM generate_series($1::int, $2) n, unnest($3::text[]) key ORDER BY n"), first, last, keys)
	}
	waitForOutbox(db)
	release := keepOutboxRows(db)
	push(1, 20)
	var leader int
	testkit.Eventually(t, "a node pushes", func() bool {
		leader = slices.IndexFunc(c.Members, func(m *testkit.Member) bool { return m.MetricValue(outboxPushed) > 0 })
		return leader >= 0
	})
	c.Members[leader].Kill()
	release()
	push(21, 40)

	waitForEmptyOutbox(db)
	for _, key := range keys {
		expectNumbersStored(t, c.Members[(leader+1)%3].Node, key, 40)
	}
}
