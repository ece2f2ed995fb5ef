package apps

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// storeFile is a store, named both by flags and by a configuration file.
type storeFile struct {
	flags []string
	file  string
}

// newStoreFile writes the settings in flags, which has names and values in alternation, to a file.
func newStoreFile(t *testing.T, flags ...string) storeFile {
	var text []byte
	for pair := range slices.Chunk(flags, 2) {
		text = fmt.Appendf(text, "%s = %q\n", strings.ReplaceAll(pair[0][2:], "-", "_"), pair[1])
	}
	s := storeFile{flags, filepath.Join(t.TempDir(), "gopush.toml")}
	testkit.WriteFile(t, s.file, text)
	return s
}

func newStore(t *testing.T, kind string, more ...string) storeFile {
	return newStoreFile(t, slices.Concat([]string{"--data", filepath.Join(t.TempDir(), "data")}, testkit.StoreFlags(t, kind), more)...)
}

func (s storeFile) start(t *testing.T, flags ...string) *testkit.Node {
	t.Helper()
	return testkit.StartNode(t, slices.Concat(s.flags, flags)...)
}

// expectCopy runs gopush copy-store, and checks its exit code and a part of its output.
func expectCopy(t *testing.T, from, to storeFile, code int, text string) {
	t.Helper()
	stdout, stderr, got := testkit.RunCommand(t, "", "copy-store", "--from", from.file, "--to", to.file)
	if got != code || !strings.Contains(stdout+stderr, text) {
		t.Fatalf("gopush copy-store has exit code %d, want %d and %q:\n%s%s", got, code, text, stderr, stdout)
	}
}

func stopNode(n *testkit.Node) {
	n.T.Helper()
	if err := n.Stop(); err != nil {
		n.T.Fatal(err)
	}
}

func resumeAfter(n *testkit.Node, key string, id int64) *testkit.RawConn {
	n.T.Helper()
	return n.Subscribe(key, "", "1", strconv.FormatInt(id, 10))
}

// hashFiles returns the hash of each file in dir.
func hashFiles(t *testing.T, dir string) map[string][32]byte {
	names, _ := filepath.Glob(filepath.Join(dir, "*"))
	hashes := map[string][32]byte{}
	for _, name := range names {
		if data, err := os.ReadFile(name); err == nil {
			hashes[name] = sha256.Sum256(data)
		}
	}
	if len(hashes) == 0 {
		t.Fatalf("%s has no files", dir)
	}
	return hashes
}

func TestAppMovesThroughAllStores(t *testing.T) {
	t.Parallel()
	stores := []storeFile{newStore(t, "pebble"), newStore(t, "postgres"), newStore(t, "redis"), newStore(t, "pebble")}
	service := testkit.StartPushService(t, nil)
	flags := webPushFlags(service)
	n := stores[0].start(t, flags...)
	banned := signUserJWT(t, "bob")
	deleteOfUser(n, "bob", "/tokens", `{"closed":0}`)
	vapidKey, browser := getWebPushKey(n), subscribeWebPush(n, service, signUserJWT(t, "ann"), "k")
	pushOnce := func() string {
		return testkit.ParseJSON[struct{ ID string }](t, testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/once"), "1", "Idempotency-Key", "a")).ID
	}
	once, ids := pushOnce(), n.PushNumbered("mailbox", 3, "")
	writeStream := func(method, text string) {
		t.Helper()
		if a := testkit.DoHTTP(t, method, n.AdminURL("/v1/stream/answer"), text, "Content-Type", "text/plain"); a.Status >= 300 {
			t.Fatalf("%s of the stream: %d %s", method, a.Status, a.Body)
		}
	}
	writeStream("PUT", "a")
	idle := ids[0] // the position of a client whose key has never had a message

	for i, to := range stores[1:] {
		from := stores[i]
		unstored, err := n.TryPushID("live", "1", "0")
		if err != nil {
			t.Fatal(err)
		}
		expectCopy(t, from, to, 1, "is in use")
		if i == 0 { // The journal of a killed node holds data that is in no table yet.
			n.Kill()
			before := hashFiles(t, from.flags[1])
			expectCopy(t, from, to, 0, "copied and compared")
			if !maps.Equal(hashFiles(t, from.flags[1]), before) {
				t.Error("the copy has changed the files of the source")
			}
		} else {
			stopNode(n)
			expectCopy(t, from, to, 0, "copied and compared")
		}
		expectCopy(t, from, to, 0, "already has a complete copy")
		expectCopy(t, from, from, 1, "the same store")

		n = to.start(t, flags...)
		client, idleClient := resumeAfter(n, "mailbox", ids[0]), resumeAfter(n, "idle", idle)
		ids = append(ids, n.PushNumbered("mailbox", 1, "")...)
		testkit.ExpectResumed(t, client, ids[0], ids[1:]...)
		testkit.ExpectNoPending(t, n, client, "mailbox")
		testkit.ExpectNoPending(t, n, idleClient, "idle")
		client.Close()
		idleClient.Close()
		if newest := ids[len(ids)-1]; newest <= unstored {
			t.Errorf("a new message has the ID %d, want one above %d", newest, unstored)
		}
		if got := pushOnce(); got != once {
			t.Errorf("a repeated push has the ID %s, want %s", got, once)
		}
		writeStream("POST", fmt.Sprint(i))
		if got, want := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/stream/answer"), "").Body, "a012"[:i+2]; got != want {
			t.Errorf("the stream has %q, want %q", got, want)
		}
		expectUserJWTRefused(n, banned)
		if got := getWebPushKey(n); got != vapidKey {
			t.Errorf("the VAPID key is %s, want %s", got, vapidKey)
		}
	}
	pushAndWake(n, "k", "1")
	if got := browser.Await(1)[0].PublicKey; got != vapidKey {
		t.Errorf("the notification is signed with %s, want %s", got, vapidKey)
	}
	stopNode(n)
	for _, target := range stores[1:] {
		expectCopy(t, stores[0], target, 1, "the target has other data (a node writes data as soon as it starts), and its data may be newer than the source")
	}
}

func TestKilledCopyIsRefusedByNodesAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	from, to := newStore(t, "pebble"), newStoreFile(t, append(testkit.PostgresFlags(db), "--max-stored-per-key", "5")...)
	n := from.start(t, "--auth", "token")
	n.RegisterToken("guarded", "")
	stopNode(n)
	n = from.start(t, "--auth", "none")
	for i := range 5 {
		n.PushBatch(fmt.Sprint("filler", i), 1000)
	}
	ids := n.PushNumbered("k", 3, "")
	stopNode(n)

	// The tokens are copied after the first batch of messages, and wait for a lock of this test.
	schema, _, _ := testkit.RunCommand(t, "", "postgres", "sql", "--schema", db.Schema)
	db.Exec(schema)
	db.Exec(fmt.Sprintf(`CREATE FUNCTION %[1]s.pause() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN PERFORM pg_advisory_xact_lock(hashtext(''%[1]s'')); RETURN NULL; END';
		CREATE TRIGGER pause AFTER INSERT ON %[1]s.tokens EXECUTE FUNCTION %[1]s.pause()`, db.Schema))
	holder := db.Connect()
	if _, err := holder.Exec(t.Context(), "SELECT pg_advisory_lock(hashtext($1))", db.Schema); err != nil {
		t.Fatal(err)
	}
	copying := testkit.StartCommand(t, nil, "", "copy-store", "--from", from.file, "--to", to.file)
	db.WaitFor("SELECT count(*) > 0 FROM " + db.Schema + ".messages")
	copying.Cmd.Process.Kill()
	copying.Wait()
	holder.Close(t.Context())

	const free = "127.0.0.1:0"
	_, stderr, code := testkit.RunCommand(t, "", "serve", "--config", to.file, "--public", free, "--admin", free, "--ops", free)
	if code != 78 || !strings.Contains(stderr, "unfinished copy") {
		t.Fatalf("a node on the unfinished copy has exit code %d, want 78 and the reason:\n%s", code, stderr)
	}

	n = from.start(t) // The operator returns to the old store for a while.
	n.DeleteMessages("k", ids[0])
	ids = append(ids, n.PushNumbered("k", 1, "")...)
	stopNode(n)
	expectCopy(t, from, to, 0, "fewer messages than are stored for 5 keys")
	n = to.start(t)
	n.ExpectInfo("filler0", 1000, 0)
	n.ExpectInfo("k", 3, 0)
	testkit.ExpectResumed(t, resumeAfter(n, "k", ids[0]), ids[0], ids[1:]...)
}

func TestCopyKeepsDeclaredLoss(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	from, to := newStoreFile(t, testkit.PostgresFlags(db)...), newStore(t, "pebble")
	expectCopy(t, from, to, 1, "holds no store")
	n := from.start(t)
	id := n.PushNumbered("k", 1, "")[0]
	stopNode(n)
	db.Exec("SELECT " + db.Schema + ".declare_loss()")
	var lost int64
	db.Scan("SELECT lost FROM "+db.Schema+".meta", &lost)

	expectCopy(t, from, to, 0, " 1 message\n")
	n = to.start(t)
	for _, key := range []string{"k", "unknown"} {
		if line, err := resumeAfter(n, key, id).Reader.ReadString('\n'); !strings.HasPrefix(line, "+g") {
			t.Errorf("a client of %q gets %q, %v, want a gap notice", key, line, err)
		}
	}
	if next := n.PushNumbered("other", 1, "")[0]; next <= lost {
		t.Errorf("a new message has the ID %d, want one above the lost %d", next, lost)
	}
}
