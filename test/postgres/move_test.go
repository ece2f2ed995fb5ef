package postgres

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/cli/localpg"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// upgradeVariable names the environment variable with the directory of the PostgreSQL programs to
// which the test of pg_upgrade upgrades. By default, the version stays the same.
const upgradeVariable = "TEST_POSTGRES_UPGRADE_BIN"

// A move runs lastWrites on the server "from", and returns the database with a copy of the data.
type move func(t *testing.T, from *server.Postgres, lastWrites func()) *server.Database

// After a move, old and new keys keep their messages and groups apart, the outbox keeps its order,
// and clients get a gap notice.
func TestMoveToAnotherServer(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	for name, test := range map[string]struct {
		move  move
		isOld bool // version 0.3.0 has written the data
	}{
		"logical replication":                    {moveByReplication, false},
		"logical replication of data from 0.3.0": {moveByReplication, true},
		"pg_dump":                                {moveByDump, false},
		"pg_dump of data from 0.3.0":             {moveByDump, true},
		"pg_upgrade":                             {moveByUpgrade, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			from, program := server.StartPostgres(t, "wal_level=logical"), testkit.BinaryPath()
			if test.isOld {
				program = server.Release(t, "0.3.0")
			}
			n := startProgram(t, program, from.Database, "--postgres.outbox")
			waitForOutbox(from.Database)
			fillKeys(n, "early")
			to := test.move(t, from, func() {
				fillKeys(n, "late")
				from.Exec("SELECT gopush.push('orders', '1'); INSERT INTO gopush.outbox (key, payload) VALUES ('', '')")
				waitForEmptyOutbox(from.Database)
				if err := n.Stop(); err != nil {
					t.Fatal(err)
				}
				from.Exec("SELECT gopush.push('orders', n::text) FROM generate_series(2, 4) n")
			})
			last := 4
			if !test.isOld { // The app is back before any node.
				last = 9
				to.Exec("SELECT gopush.push('orders', n::text) FROM generate_series(5, 9) n")
			}

			n = startNode(t, to, "--postgres.outbox")
			fillKeys(n, "new")
			to.Exec("INSERT INTO gopush.outbox (key, payload) VALUES ('', ''); " + fmt.Sprintf("SELECT gopush.push('orders', '%d')", last+1))
			waitForEmptyOutbox(to)
			expectNumbersStored(t, n, "orders", last+1)
			expectOwnMessages(n, "early", "late", "new")
			expectTrue(t, to, "SELECT count(DISTINCT id) = count(*) FROM gopush.consumers")
			expectTrue(t, to, "SELECT count(*) = 2 FROM gopush.outbox_rejected")
			expectGap(n, "late0")
		})
	}
}

// startProgram is like startNode for any version of gopush.
func startProgram(t *testing.T, program string, db *server.Database, flags ...string) *testkit.Node {
	t.Helper()
	return testkit.StartNodeWith(t, t.TempDir(), []string{program}, append(testkit.PostgresFlags(db), flags...)...)
}

const filledKeys = 3

// fillKeys creates keys with the prefix. Each has its name as a message, pending in a group.
func fillKeys(n *testkit.Node, prefix string) {
	n.T.Helper()
	for i := range filledKeys {
		key := fmt.Sprint(prefix, i)
		n.Push(key, `"`+key+`"`, "?expire=600")
		n.AskRedis("XGROUP", "CREATE", key, "g", "0")
		n.AskRedis("XREADGROUP", "GROUP", "g", "phone", "STREAMS", key, ">")
	}
}

// expectOwnMessages checks the keys that fillKeys has created.
func expectOwnMessages(n *testkit.Node, prefixes ...string) {
	n.T.Helper()
	client := n.RedisClient(n.T)
	for _, prefix := range prefixes {
		for i := range filledKeys {
			key := fmt.Sprint(prefix, i)
			if got := n.StoredMessages(key); len(got) != 1 || !strings.Contains(got[0].Payload, key) {
				n.T.Errorf("the key %s has %v, want only its own message", key, got)
			}
			read := &redis.XReadGroupArgs{Group: "g", Consumer: "phone", Streams: []string{key, "0"}, Block: -1}
			got, err := client.XReadGroup(n.T.Context(), read).Result()
			if err != nil || len(got[0].Messages) != 1 || !strings.Contains(fmt.Sprint(got[0].Messages), key) {
				n.T.Errorf("the group of %s has %v pending (%v), want only the key's message", key, got, err)
			}
		}
	}
}

// expectGap checks that a client that has the key's last message, if any, cannot recover.
func expectGap(n *testkit.Node, key string) {
	n.T.Helper()
	offset := int64(4)
	for _, m := range n.StoredMessages(key) {
		offset = m.ID
	}
	r := testkit.ConnectWire(n.T, n, "{}").Ask("subscribe", `{"channel":%q,"recover":true,"offset":%d,"flag":2}`, key, offset)
	if r.Error.Code != 112 {
		n.T.Errorf("resuming %s: %+v, want the error 112", key, r)
	}
}

func expectTrue(t *testing.T, db *server.Database, sql string) {
	t.Helper()
	var isTrue bool
	db.Scan(inSchema(db, sql), &isTrue)
	if !isTrue {
		t.Errorf("%s is false", sql)
	}
}

func newProgramDir(t *testing.T, programs string) *localpg.Dir {
	t.Helper()
	dir, err := localpg.NewDir(programs, "")
	must(t, err)
	t.Cleanup(func() { must(t, dir.Remove()) })
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dumpAndRestore(t *testing.T, from, to *server.Database, flags ...string) {
	t.Helper()
	// The servers of tests are clones with one system identifier, so only object IDs show that a
	// dump of an earlier version was restored. Use up some IDs, so that a restored table cannot get
	// its former ID by coincidence.
	to.Exec("SELECT lo_unlink(lo_create(0)) FROM generate_series(1, 1000)")
	dir := newProgramDir(t, server.NeedPostgres(t))
	must(t, dir.Run(t.Context(), "pg_dump", slices.Concat(flags, []string{"--format", "custom", "--schema", "gopush", "--file", "dump", from.URL()})...))
	must(t, dir.Run(t.Context(), "pg_restore", "--single-transaction", "--dbname", to.URL(), "dump"))
}

func moveByDump(t *testing.T, from *server.Postgres, lastWrites func()) *server.Database {
	lastWrites()
	to := server.StartPostgres(t).Database
	dumpAndRestore(t, from.Database, to)
	return to
}

// moveByReplication does not copy the sequences. If a table had no replica identity, the node's
// updates and deletions would fail while the table is published.
func moveByReplication(t *testing.T, from *server.Postgres, lastWrites func()) *server.Database {
	expectTrue(t, from.Database, `SELECT bool_and(EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary))
		FROM pg_class c WHERE relnamespace = 'gopush'::regnamespace AND relkind = 'r'`)
	to := server.StartPostgres(t, "max_sync_workers_per_subscription=3").Database
	dumpAndRestore(t, from.Database, to, "--schema-only")
	from.Exec("CREATE PUBLICATION move FOR ALL TABLES")
	to.Exec("CREATE SUBSCRIPTION move CONNECTION '" + from.URL() + "' PUBLICATION move")
	to.WaitFor("SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel")
	lastWrites()
	to.WaitFor("SELECT EXISTS (SELECT FROM gopush.outbox WHERE payload = '4')")
	to.Exec("DROP SUBSCRIPTION move")
	return to
}

func moveByUpgrade(t *testing.T, from *server.Postgres, lastWrites func()) *server.Database {
	lastWrites()
	from.Stop()
	programs := os.Getenv(upgradeVariable)
	if programs == "" {
		programs = server.NeedPostgres(t)
	}
	dir, data := newProgramDir(t, programs), filepath.Join(from.Dir, "data")
	_ = dir.Run(t.Context(), filepath.Join(server.NeedPostgres(t), "pg_checksums"), "--enable", "--no-sync", data) // They may be on already.
	must(t, dir.Init(t.Context(), "--wal-segsize", "1", "--data-checksums"))
	must(t, dir.WriteFile("hba", []byte("local all all trust\nhost all all all trust\n")))
	must(t, dir.Run(t.Context(), "pg_upgrade", "--old-bindir", server.NeedPostgres(t), "--old-datadir", data, "--new-datadir", dir.Data(),
		"--username", localpg.User, "--no-sync", "--old-options", "-c hba_file="+filepath.Join(dir.Path, "hba")))
	addr := testenv.FreeAddress(t)
	upgraded := dir.Server(addr)
	must(t, upgraded.Start())
	t.Cleanup(func() {
		must(t, upgraded.Process.Signal(os.Interrupt))
		must(t, upgraded.Wait())
	})
	testkit.Eventually(t, "the upgraded server answers", func() bool { return server.WaitForQuery(t.Context(), localpg.URL(addr), "SELECT true") == nil })
	return from.Via(addr)
}

// The dump does not name the objects that the migration has added, so they stay.
func TestDumpOfOldVersionReplacesMigratedSchema(t *testing.T) {
	t.Parallel()
	db, dir := server.SharedPostgres(t).NewDatabase(), newProgramDir(t, server.NeedPostgres(t))
	old := startProgram(t, server.Release(t, "0.3.0"), db, "--postgres.outbox")
	waitForOutbox(db)
	fillKeys(old, "old")
	must(t, old.Stop())
	must(t, dir.Run(t.Context(), "pg_dump", "--format", "custom", "--schema", "gopush", "--file", "dump", db.URL()))
	applySQL(t, db)
	must(t, dir.Run(t.Context(), "pg_restore", "--clean", "--if-exists", "--single-transaction", "--schema", "gopush", "--dbname", db.URL(), "dump"))

	n := startNode(t, db, "--postgres.outbox")
	fillKeys(n, "new")
	expectOwnMessages(n, "old", "new")
	db.Exec("SELECT gopush.push('orders', '1')")
	waitForEmptyOutbox(db)
	expectTrue(t, db, "SELECT prosrc LIKE '%term_ends%' FROM pg_proc WHERE proname = 'begin_term_v1'")
}
