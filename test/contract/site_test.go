package contract

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/server"
)

// These are the secrets and the keys of the Pusher app. A reload removes the old ones.
const (
	oldJWTSecret = "the previous secret for JWTs"
	appKey       = "key"
	appSecret    = "the secret of the Pusher app"
	oldAppKey    = "old-key"
	oldAppSecret = "the previous secret of the app"
)

// settings holds the ways in which the node of a scenario differs from the usual one.
type settings struct {
	lines        string // further lines of the configuration file
	namespaces   string // further tables [[namespace]]
	store        storeKind
	storeTimeout string // the default is two minutes
	binary       string // the default is the current gopush
	auth         string // the setting of that name; the default is "token"
	hasWebhook   bool   // the Pusher app has a webhook
	hasEvents    bool   // the backend gets events, and the pongs of Pusher users acknowledge
	hasOutbox    bool
	getsFull     bool // see inFullStore
	hasPeer      bool // see site.peer
	// hasDefaultGC makes the node collect garbage as it does in production.
	hasDefaultGC bool
	// lacksWebPush turns Web Push off, so that the server API's unsubscribe does not need the
	// store.
	lacksWebPush bool
	lacksOldKey  bool // the old secrets for JWTs and for the Pusher app have been removed
	isClosed     bool // the namespaces require a token for the key, and the app's old key is removed
}

type storeKind int

const (
	inMemory storeKind = iota
	onDisk
	inRedis
	inPostgres
	// inSlowRedis is a Redis behind site.storeProxy. The proxy runs in the process of the tests. If
	// that process is busy for two seconds, the node gives up on Redis, so set scenario.needsQuiet.
	inSlowRedis
	// inSlowPostgres is a PostgreSQL behind site.storeProxy.
	inSlowPostgres
)

// allStores has each of the product's stores by its name.
var allStores = map[string]storeKind{"memory": inMemory, "embedded": onDisk, "redis": inRedis, "postgres": inPostgres}

// A site is a node with the services that it calls.
type site struct {
	node        *testkit.Node
	peer        *testkit.Node // if not nil, a second node, which bypasses storeProxy and gets cell.callAdmin
	isKeyOfPeer func(key string) bool
	hooks       *hooks
	push        *testkit.PushService
	phones      *testkit.PhoneServices
	storeAddr   string           // the address of Redis or of storeProxy
	postgres    *server.Database // as the node reaches it; nil with another store
	storeProxy  *testkit.FaultProxy
	redis       *redis.Client // bypasses storeProxy; nil with a peer or another store
	outbox      *outbox

	settings settings
	file     string // the configuration
	backup   string
}

func startSite(t *testing.T, s settings) *site {
	t.Helper()
	w := &site{hooks: startHooks(t), phones: testkit.StartPhoneServices(t), settings: s, file: filepath.Join(t.TempDir(), "gopush.toml")}
	w.push = testkit.StartPushService(t, w.phones.CA)
	if s.hasPeer {
		w.startCluster(t)
		return w
	}
	if s.store == inRedis || s.store == inSlowRedis {
		w.storeAddr = server.StartRedis(t).Addr
		w.redis = redis.NewClient(&redis.Options{Addr: w.storeAddr, ReadTimeout: -1})
		t.Cleanup(func() { w.redis.Close() })
	}
	if s.store == inSlowRedis {
		w.startStoreProxy(t, w.storeAddr)
	}
	if s.store == inPostgres {
		w.postgres = server.SharedPostgres(t)
	}
	if s.store == inSlowPostgres {
		db := server.SharedPostgres(t)
		w.startStoreProxy(t, db.Address())
		w.postgres = db.Via(w.storeAddr)
	}
	if s.hasOutbox {
		w.outbox = startOutbox(t)
	}
	testkit.WriteFile(t, w.file, w.configuration())
	w.startNode(t, t.TempDir())
	if s.hasOutbox {
		db := w.outbox.db
		db.WaitFor("SELECT to_regclass('" + db.Schema + ".outbox') IS NOT NULL")
		db.WaitFor("SELECT store <> '' FROM " + db.Schema + ".outbox_reader")
	}
	return w
}

func (w *site) startStoreProxy(t *testing.T, serverAddr string) {
	t.Helper()
	w.storeProxy = testkit.NewFaultProxy(t, serverAddr)
	w.storeAddr = w.storeProxy.Addr()
}

func (w *site) startCluster(t *testing.T) {
	t.Helper()
	flags := append(testkit.HTTP2Flags(t), "--config", w.file, "--store-timeout", "2m")
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: flags, Idle: true})
	w.startStoreProxy(t, c.Store.Addr)
	testkit.WriteFile(t, w.file, w.configuration())
	peerReady := c.Members[1].Launch()
	c.Store = &server.Server{Addr: w.storeAddr} // A member takes only the address from it.
	if err := errors.Join(c.Members[0].Launch()(), peerReady()); err != nil {
		t.Fatal(err)
	}
	c.AwaitRing(c.Members...)
	w.node, w.peer = c.Members[0].Node, c.Members[1].Node
	ring := testkit.RingOf(c.Members)
	w.isKeyOfPeer = func(key string) bool { return ring.Owner(key) == c.Members[1].Name }
}

func (w *site) startNode(t *testing.T, dir string) {
	t.Helper()
	flags := append(testkit.HTTP2Flags(t), "--config", w.file)
	if !w.settings.lacksWebPush {
		flags = append(flags, w.push.Flags()...)
		// Expo's tickets must stay in the store, so that only an erasure removes them.
		apps := strings.Replace(w.phones.Apps(), `"receipt_delay":"1s"`, `"receipt_delay":"1h"`, 1)
		flags = append(flags, "--phone-app", apps)
	}
	program := []string{cmp.Or(w.settings.binary, testkit.BinaryPath())}
	if w.settings.hasDefaultGC {
		program = testkit.PeakProgram()
	}
	w.node = testkit.StartNodeWith(t, dir, program, flags...)
}

// configuration returns the configuration file. Its timeouts outlast the hooks that cells hold.
func (w *site) configuration() []byte {
	s := w.settings
	var b strings.Builder
	fmt.Fprintf(&b, `auth = %[6]q
loops = 1
store_timeout = %[5]q
first_packet_timeout = "2m"
client_publish_rate = 0
client_publish_bytes = 0
jwt.hmac_secret = %[1]q
hooks.timeout = "1m"
hooks.connect = "%[2]s/connect"
hooks.subscribe = "%[2]s/subscribe"
hooks.publish = "%[2]s/publish"
hooks.rpc = "%[2]s/rpc"
events = %[3]t
%s
`, testkit.JWTSecret, w.hooks.url, s.hasEvents, s.lines, cmp.Or(s.storeTimeout, "2m"), cmp.Or(s.auth, "token"))
	if s.hasOutbox {
		fmt.Fprintf(&b, "postgres.outbox = true\npostgres.url = %q\npostgres.schema = %q\n", w.outbox.db.URL(), w.outbox.db.Schema)
	}
	switch s.store {
	case inMemory:
		b.WriteString("store = \"memory\"\n")
	case inRedis, inSlowRedis:
		fmt.Fprintf(&b, "store = \"redis\"\nredis.address = %q\ncluster.session_timeout = \"1m\"\n", w.storeAddr)
	case inPostgres, inSlowPostgres:
		fmt.Fprintf(&b, "store = \"postgres\"\npostgres.url = %q\npostgres.schema = %q\n", w.postgres.URL(), w.postgres.Schema)
		b.WriteString("cluster.session_timeout = \"1m\"\n")
	}
	if !s.lacksOldKey {
		fmt.Fprintf(&b, "jwt.old_hmac_secret = %q\n", oldJWTSecret)
	}

	fmt.Fprintf(&b, "[[pusher]]\nid = \"1\"\nkey = %q\nsecret = %q\nclient_events = true\nsubscription_count = true\nresume = \"1h\"\nresume_from_id = true\n", appKey, appSecret)
	if !s.lacksOldKey {
		fmt.Fprintf(&b, "old_secret = %q\n", oldAppSecret)
	}
	if !s.isClosed {
		fmt.Fprintf(&b, "old_key = %q\n", oldAppKey)
	}
	if s.hasWebhook {
		fmt.Fprintf(&b, "webhook_url = \"%s/webhook\"\n", w.hooks.url)
	}

	if s.hasEvents {
		fmt.Fprintf(&b, "[[namespace]]\nprefix = %q\nwake_after = \"30m\"\n", contract.PusherPrefix)
	}

	b.WriteString("[[namespace]]\nprefix = \"only-presence:\"\npresence = \"users\"\n")

	// These two namespaces leave the right to publish to the credentials.
	b.WriteString("[[namespace]]\nprefix = \"token-writers:\"\nsubscribe = \"token\"\n")
	b.WriteString("[[namespace]]\nprefix = \"hook-writers:\"\n")
	if !s.isClosed {
		b.WriteString("subscribe = \"backend\"\n")
	}

	// Each line has a prefix, and who has the rights subscribe, history, presence and publish.
	for line := range strings.Lines(`token: token token token token
		users: users users users users
		hook: backend backend backend token
		publish-hook: users users users backend
		subscribers: users subscribers subscribers subscribers
		no-subscribe: nobody users users users
		no-history: users nobody users users
		no-presence: users users nobody users
		no-publish: users users users nobody`) {
		f := strings.Fields(line)
		if s.isClosed {
			f = []string{f[0], "token", "token", "token", "token"}
		}
		fmt.Fprintf(&b, "[[namespace]]\nprefix = %q\nsubscribe = %q\nhistory = %q\npresence = %q\npublish = %q\n", f[0], f[1], f[2], f[3], f[4])
		b.WriteString("deltas = true\nstream_stop = true\nstream_poll_timeout = \"10m\"\n")
	}
	return []byte(b.String() + s.namespaces)
}

// reload returns the event that changes the node's settings.
func reload(change func(*settings)) func(*site) {
	return func(w *site) {
		change(&w.settings)
		testkit.WriteFile(w.node.T, w.file, w.configuration())
		w.node.Reload("configuration reloaded")
	}
}

// newKey returns an unused key with the given prefix. The key's owner is w.node.
func (w *site) newKey(prefix string) string {
	for {
		if key := prefix + rand.Text(); w.peer == nil || !w.isKeyOfPeer(key) {
			return key
		}
	}
}

func (w *site) holdStore() { w.storeProxy.Hold() }

func (w *site) releaseStore() {
	w.storeProxy.Release()
	w.awaitStore()
}

func (w *site) awaitStore() {
	testkit.Eventually(w.node.T, "the store accepts pushes", func() bool { return w.node.TryPush(w.newKey("probe"), "1", "") == nil })
}

func (w *site) backUp() {
	w.backup = filepath.Join(w.node.T.TempDir(), "backup")
	w.runCommand("backup", w.backup, "--admin", w.node.Admin[0])
}

// restore replaces the node by one that runs on the backup.
func (w *site) restore() {
	dir := w.node.T.TempDir()
	w.node.Kill()
	w.runCommand("restore", w.backup, "--data", filepath.Join(dir, "data"))
	w.startNode(w.node.T, dir)
}

// emptyStore makes the store lose all data. Only Redis does that while the node runs.
func (w *site) emptyStore() {
	t := w.node.T
	if w.redis != nil {
		if err := w.redis.FlushAll(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
		w.awaitStore()
		return
	}

	if err := w.node.Terminate(); err != nil {
		t.Fatal(err)
	}
	if w.postgres != nil {
		w.postgres.Exec("DROP SCHEMA " + w.postgres.Schema + " CASCADE")
	}
	w.startNode(t, t.TempDir())
}

func (w *site) runCommand(args ...string) {
	if stdout, stderr, code := testkit.RunCommand(w.node.T, "", args...); code != 0 {
		w.node.T.Fatalf("gopush %v ended with %d and printed %s%s", args, code, stdout, stderr)
	}
}
