package postgres

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// applySQL applies the output of "gopush postgres sql" with psql.
func applySQL(t *testing.T, db *server.Database, flags ...string) {
	t.Helper()
	sql, stderr, code := testkit.RunCommand(t, "", append([]string{"postgres", "sql", "--schema", db.Schema}, flags...)...)
	if code != 0 {
		t.Fatalf("gopush postgres sql exits with %d: %s", code, stderr)
	}
	psql := exec.Command(filepath.Join(server.NeedPostgres(t), "psql"), "-X", "-v", "ON_ERROR_STOP=1", "--single-transaction", db.URL())
	psql.Stdin = strings.NewReader(sql)
	if output, err := psql.CombinedOutput(); err != nil {
		t.Fatalf("psql: %v\n%s", err, output)
	}
}

// disconnect ends all connections of role, and waits until they have ended.
func disconnect(db *server.Database, role string) {
	db.Exec("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = $1", role)
}

func awaitStoredPush(n *testkit.Node, key string) {
	n.T.Helper()
	testkit.Eventually(n.T, "a push is stored", func() bool { return n.TryPush(key, `"again"`, "?expire=600") == nil })
}

func TestMinimalRolesWithPrintedSQL(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	node, app := db.NewRole("secret"), db.NewRole("secret")
	for range 2 {
		applySQL(t, db, "--node-role", node, "--app-role", app)
	}
	n := startNode(t, db, "--postgres.url", db.URLFor(node, "secret"), "--postgres.outbox",
		"--cluster.registry", "store")
	n.ExpectDelivery("k")

	subscriber := n.Subscribe("orders")
	db.Exec(fmt.Sprintf(`SET ROLE %s; SELECT %s.push('orders', '"paid"')`, app, db.Schema))
	if got := subscriber.ReadMessage(); !strings.Contains(got, "paid") {
		t.Errorf("the subscriber got %s, want the app's message", got)
	}
	n.DeleteMessages("k")
	if err := n.Stop(); err != nil || strings.Contains(n.Stderr.String(), "permission denied") {
		t.Errorf("the node ended with %v, and logged:\n%s", err, n.Stderr)
	}
}

func TestTLSWithRenewedPasswordAndCertificate(t *testing.T) {
	t.Parallel()
	ca := testkit.NewAuthority(t, "databases")
	serverCert, serverKey := ca.Sign("server", time.Hour)
	p := server.StartTLSPostgres(t, serverCert, serverKey, ca.File)
	role := p.NewRole("first password")
	applySQL(t, p.Database, "--parts", "store", "--node-role", role)
	cert, key := ca.Sign("node", time.Hour)
	passwordFile := filepath.Join(t.TempDir(), "password")
	testkit.WriteFile(t, passwordFile, []byte("first password\n"))
	flags := func(caFile string) []string {
		return []string{"--postgres.password-file", passwordFile, "--postgres.url", fmt.Sprintf(
			"postgres://%s@%s/postgres?sslmode=verify-full&sslrootcert=%s&sslcert=%s&sslkey=%s", role, p.Addr, caFile, cert, key)}
	}

	untrusting, _ := launchNode(t, p.Database, flags(testkit.NewAuthority(t, "other").File)...)
	awaitLog(untrusting, "sslrootcert must name the CA")
	untrusting.Kill()

	n := startNode(t, p.Database, flags(ca.File)...)
	n.ExpectDelivery("k")

	p.Exec("ALTER ROLE " + role + " PASSWORD 'second password'")
	testkit.WriteFile(t, passwordFile, []byte("second password\n"))
	newCert, newKey := ca.Sign("renewed", time.Hour)
	for from, to := range map[string]string{newCert: cert, newKey: key} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	disconnect(p.Database, role)
	awaitStoredPush(n, "k")
	p.WaitFor("SELECT count(*) > 0 FROM pg_stat_ssl WHERE client_dn = '/CN=renewed'")
}

// The database is set up with several mistakes. The node reports them one after another, and starts
// when the last mistake is corrected.
func TestNodeWaitsAndExplains(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	role := db.NewRole("other")
	url := db.URLFor(role, "hunter2")
	ops := testkit.FreeAddresses(t)[0]
	n, ready := launchNode(t, db, "--postgres.url", url, "--ops", ops)
	expectReason := func(text string) {
		t.Helper()
		testkit.Eventually(t, "/readyz says "+text, func() bool {
			if !testkit.AcceptsConnections(ops) {
				return false
			}
			body := testkit.DoHTTP(t, "GET", "http://"+ops+"/readyz", "").Body
			if strings.Contains(body, "hunter2") {
				t.Errorf("/readyz shows the password: %s", body)
			}
			return strings.Contains(body, text)
		})
	}
	expectReason("postgres.password_file")
	db.Exec("ALTER ROLE " + role + " PASSWORD 'hunter2'")
	expectReason("gopush postgres sql")
	applySQL(t, db, "--node-role", role)
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	n.ExpectDelivery("k")

	settings, _, _ := testkit.RunCommand(t, "", "check-config", "--store", "postgres", "--postgres.url", url)
	status := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/status"), "").Body
	for _, output := range []string{settings, status, n.Stderr.String()} {
		if strings.Contains(output, "hunter2") || !strings.Contains(strings.ToLower(output), "postgres") {
			t.Errorf("want output about PostgreSQL without the password, got:\n%s", output)
		}
	}
	if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/backup"), ""); !strings.Contains(a.Body, "pg_dump") {
		t.Errorf("the response to a backup request is %d %s, want advice to use pg_dump", a.Status, a.Body)
	}
}

// All nodes start at once on an empty database, so they also migrate at once.
func TestClusterBehindPgBouncer(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	pooled := server.StartPgBouncer(t, db).Database
	c := startCluster(t, pooled, 3)
	for _, key := range c.KeysOfAll(c.Members...) {
		c.Members[0].ExpectDelivery(key)
	}
	ledger := testkit.NewLedger(c.KeysOf(c.Members[0], 5)[1:]...)
	ledger.PublishAndKill(c.Members[0].Node, 8, 200)
	c.Members[0].Start()
	c.AwaitRing(c.Members...)
	ledger.Check(t, c.Members[0].Node)
}
