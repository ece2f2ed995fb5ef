package deploy

import (
	"os/exec"
	"regexp"
	"slices"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// environment returns the flags of a node whose secret is derived from name.
func environment(name string, flags ...string) []string {
	return append([]string{"--auth", "none", "--jwt.hmac-secret", name + "-7Kq2xWv9RbN4tLc8"}, flags...)
}

func outboxOf(url string) []string { return []string{"--postgres.outbox", "--postgres.url", url} }

// expectPushFromSQL checks that the node gets a message through the outbox of db.
func expectPushFromSQL(t *testing.T, db *server.Database, n *testkit.Node) {
	t.Helper()
	key := server.UniqueName()
	db.WaitFor("SELECT to_regclass('gopush.outbox') IS NOT NULL")
	db.Exec("SELECT gopush.push($1, 'text')", key)
	testkit.Eventually(t, "the node has the message", func() bool { return len(n.StoredMessages(key)) == 1 })
}

// adoptionIn returns the flags that follow the advice of a refusal.
func adoptionIn(refusal string) []string {
	return []string{"--adopt-store", regexp.MustCompile(`adopt_store = "(.+)"`).FindStringSubmatch(refusal)[1]}
}

func stopNode(t *testing.T, n *testkit.Node) {
	t.Helper()
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
}

func TestNodeRefusesTheOutboxOfAnotherEnvironment(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	production := environment("production", outboxOf(db.URL())...)
	// Each of these nodes has a new store, as after a restore or gopush copy-store.
	for _, store := range []string{"pebble", "memory", "postgres"} {
		n := testkit.StartNode(t, append(slices.Clone(production), "--store", store)...)
		expectPushFromSQL(t, db, n)
		stopNode(t, n)
	}

	staging := environment("staging", append(outboxOf(db.URL()), "--store", "memory")...)
	refusal := expectRefusal(t, "the outbox has been used with", staging...)
	adopting := slices.Concat(staging, adoptionIn(refusal))
	expectVerdict(t, 0, "outbox works", adopting...)
	n := testkit.StartNode(t, adopting...)
	expectPushFromSQL(t, db, n)
	stopNode(t, n)
	expectVerdict(t, 0, "outbox works", staging...)
}

func TestAdoptedCopyDoesNotAdmitStagingToProduction(t *testing.T) {
	t.Parallel()
	shared := server.SharedPostgres(t)
	original := shared.NewDatabase()
	on := func(db *server.Database) []string { return append(testkit.PostgresFlags(db), "--postgres.outbox") }
	n := testkit.StartNode(t, environment("production", on(original)...)...)
	expectPushFromSQL(t, original, n)
	stopNode(t, n)

	duplicate := shared.NewDatabase()
	const script = `"$0/pg_dump" "$1" | "$0/psql" -Xq -v ON_ERROR_STOP=1 "$2"`
	testkit.RunToEnd(t, exec.Command("sh", "-c", script, server.NeedPostgres(t), original.URL(), duplicate.URL()))
	// The store has moved.
	expectVerdict(t, 0, "store (postgres) works", environment("production", on(duplicate)...)...)

	expectVerdict(t, 1, "adopt_store =", environment("staging", on(duplicate)...)...)
	adoption := adoptionIn(expectRefusal(t, "the store has been used with", environment("staging", on(duplicate)...)...))
	expectPushFromSQL(t, duplicate, testkit.StartNode(t, environment("staging", slices.Concat(on(duplicate), adoption)...)...))
	expectRefusal(t, "the store has been used with", environment("staging", slices.Concat(on(original), adoption)...)...)
	expectRefusal(t, "the outbox has been used with", environment("staging", slices.Concat(outboxOf(original.URL()), adoption, []string{"--store", "memory"})...)...)
}

func TestOutboxKnowsItsEnvironmentWithTheSQLOfTheLastRelease(t *testing.T) {
	t.Parallel()
	released, db := server.Released(t), server.SharedPostgres(t).NewDatabase()
	role := db.NewRole("secret") // It may not migrate.
	db.Exec(testkit.RunToEnd(t, exec.Command(released, "postgres", "sql", "--parts", "outbox", "--node-role", role)))
	flags := append(outboxOf(db.URLFor(role, "secret")), "--store", "memory")

	// These are the steps of an upgrade, a rollback and a second upgrade.
	for _, program := range []string{released, testkit.BinaryPath(), released, testkit.BinaryPath()} {
		n := testkit.StartNodeWith(t, t.TempDir(), []string{program}, environment("production", flags...)...)
		expectPushFromSQL(t, db, n)
		stopNode(t, n)
	}
	expectRefusal(t, "the outbox has been used with", environment("staging", flags...)...)
}
