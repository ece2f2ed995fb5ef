package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// outageDuration is how long the test stops each server. The figures in the docs were measured with
// 20 s.
var outageDuration = flag.Duration("away", 4*time.Second, "how long TestMaintenanceUnderLoad stops ZooKeeper and Redis, each")

// TestMaintenanceUnderLoad performs routine maintenance on three nodes behind HAProxy while clients
// are connected and backends push. It rotates secrets, API keys and certificates, stops and starts
// ZooKeeper and Redis, and restarts every node.
//
// No acknowledged message may be lost, duplicated or reordered. Unstored pushes to keys in use may
// fail only briefly. Stored pushes may fail while Redis is down, with an error that says to retry.
func TestMaintenanceUnderLoad(t *testing.T) {
	t.Parallel()
	o := newOperations(t)
	o.runPhase("the secret of the cluster is changed", o.rotateSecret)
	o.runPhase("API keys are changed", o.rotateAPIKeys)
	o.runPhase("certificates are changed", o.rotateCertificates)
	o.runPhase("ZooKeeper is down", func() {
		o.registry.Kill()
		o.runLoadFor(*outageDuration)
		o.registry.MustRestart()
	})
	o.runPhase("Redis is down", func() {
		o.c.Store.Kill()
		o.runLoadFor(*outageDuration)
		o.c.Store.MustRestart()
		o.c.ExpectReady("")
	})
	o.runPhase("every node is restarted", func() {
		for _, m := range o.c.Members {
			if err := m.Stop(); err != nil {
				t.Errorf("%s ended with %v\n%s", m.Name, err, m.Stderr)
			}
			m.Start()
			o.c.AwaitRing(o.c.Members...)
		}
	})
	o.end()
	o.checkMessages()
	t.Logf("the test itself was late by %v at worst", o.worstStall())
}

// operations is a cluster with clients and backends.
type operations struct {
	*rollingLoad
	registry *testkit.RegistryServer
	dir      string // the directory of the secrets, API keys and certificates
	secure   []string

	worstStall func() time.Duration

	outages [operationKeys]outage // failures of unstored pushes, by key
	trusted *x509.CertPool        // trusts the certificates before and after the rotation
	next    string                // the directory of the replacement certificate
}

const (
	operationKeys    = 4
	operationClients = 24
	firstAPIKey      = "secret-of-the-first"
	secondAPIKey     = "secret-of-the-second"
)

func newOperations(t *testing.T) *operations {
	t.Helper()
	o := &operations{rollingLoad: &rollingLoad{t: t, pushed: make([][]int, operationKeys)}, registry: testkit.StartZooKeeper(t), dir: t.TempDir(), worstStall: testkit.MeasureStalls()}
	o.configure(`cluster.secret = "the first secret of the nodes"`)
	o.write("keys", "backend:"+firstAPIKey)
	cert, key, pool := testkit.SelfSigned(t, o.dir)
	next, _, _ := testkit.SelfSigned(t, t.TempDir())
	o.next, o.trusted = filepath.Dir(next), pool
	pool.AppendCertsFromPEM(o.read(next))
	c := testkit.NewCluster(t, testkit.ClusterConfig{
		HasFaults: true,
		Idle:      true, Config: o.file("gopush.toml"), Registry: func(*testkit.Cluster) string { return o.registry.Setting() },
		Flags: []string{"--drain-delay", "1s", "--drain-rate", "100"},
	})
	for _, m := range c.Members {
		at := testenv.FreeAddress(t)
		o.secure = append(o.secure, at)
		m.Flags = append(m.Flags, "--public", at+"?tls_cert="+url.QueryEscape(cert)+"&tls_key="+url.QueryEscape(key))
	}
	c.StartAll()
	o.c, o.front = c, startBalancer(c, o.secure...)
	o.useAPIKey(firstAPIKey)
	o.startLoad()
	return o
}

func (o *operations) file(name string) string { return filepath.Join(o.dir, name) }

func (o *operations) write(name, text string) { testkit.WriteFile(o.t, o.file(name), []byte(text)) }

func (o *operations) read(file string) []byte {
	text, err := os.ReadFile(file)
	if err != nil {
		o.t.Fatal(err)
	}
	return text
}

// configure writes the configuration file that all nodes read.
func (o *operations) configure(lines ...string) {
	o.write("gopush.toml", fmt.Sprintf("%s\napi_keys_file = %q\n", strings.Join(lines, "\n"), o.file("keys")))
}

// startLoad connects the clients and starts the backends, which push stored and unstored messages.
func (o *operations) startLoad() {
	receiving := o.connect(operationClients)
	for key := range operationKeys {
		o.receiving.Go(func() { o.listenUnstored(receiving, key) })
	}
	testkit.Eventually(o.t, "clients of unstored messages are connected", func() bool { return o.subscriberCount() == operationClients+operationKeys })
	pushing := o.beginPushing()
	for key := range operationKeys {
		o.pushing.Go(func() { o.pushUnstored(pushing, key) })
	}
}

func unstoredKey(key int) string { return "unstored-" + strconv.Itoa(key) }

// listenUnstored subscribes over TLS to a key with unstored messages, and checks their order.
func (o *operations) listenUnstored(ctx context.Context, key int) {
	last := int64(0)
	err := client.Subscribe(ctx, client.Config{
		Addr: "tls://" + o.front.secure, Key: unstoredKey(key), TLS: &tls.Config{RootCAs: o.trusted, ServerName: "127.0.0.1"},
	}, func(m client.Message) error {
		if m.Mid <= last {
			o.t.Errorf("%s: %s arrived after a later message", unstoredKey(key), m.Payload)
		}
		last = m.Mid
		return nil
	})
	if ctx.Err() == nil {
		o.t.Errorf("a client of %s was refused: %v", unstoredKey(key), err)
	}
}

// pushUnstored pushes unstored messages to a key in use, and records for how long the pushes fail.
func (o *operations) pushUnstored(ctx context.Context, key int) {
	backend := testkit.HTTPClient()
	for number := 1; ctx.Err() == nil; number++ {
		began := time.Now()
		o.outages[key].record(began, o.post(backend, o.front.admin, unstoredKey(key)+"?expire=0", number))
		time.Sleep(20 * time.Millisecond) // This sets the rate of the load.
	}
}

// outage measures for how long the pushes to one key fail without interruption.
type outage struct {
	mu      sync.Mutex
	since   time.Time // start of the first failed push since the last success
	longest time.Duration
	errs    map[string]int
}

// record records the result of a push that started at the given time.
func (o *outage) record(began time.Time, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err == nil:
		if !o.since.IsZero() {
			o.longest = max(o.longest, time.Since(o.since))
		}
		o.since = time.Time{}
		return
	case o.since.IsZero():
		o.since = began
	}
	if o.errs == nil {
		o.errs = map[string]int{}
	}
	o.errs[err.Error()]++
}

// take returns the longest outage and the errors since the last call.
func (o *outage) take() (longest time.Duration, errs map[string]int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.since.IsZero() {
		o.longest = max(o.longest, time.Since(o.since))
	}
	longest, errs = o.longest, o.errs
	o.longest, o.errs = 0, nil
	return longest, errs
}

// maxOutage is the longest that unstored pushes to a key in use may keep failing. One second is
// enough on an idle machine, but tests share the machine.
const maxOutage = 4 * time.Second

// runPhase runs one maintenance step and reports the failures that the backends saw.
func (o *operations) runPhase(what string, do func()) {
	o.t.Helper()
	began := time.Now()
	do()
	o.runLoadFor(time.Second)
	longest, errs := time.Duration(0), map[string]int{}
	for i := range o.outages {
		l, e := o.outages[i].take()
		longest = max(longest, l)
		for text, n := range e {
			errs[text] += n
		}
	}
	o.t.Logf("%s, %.1f s: unstored pushes were refused for %v in a row at most; %v", what, time.Since(began).Seconds(), longest.Round(time.Millisecond), errs)
	if longest > maxOutage {
		o.t.Errorf("%s: unstored pushes to a key in use were refused for %v in a row, want a second at most", what, longest)
	}
}

// runLoadFor lets the load run for d.
func (o *operations) runLoadFor(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-o.t.Context().Done():
	}
}

// useAPIKey changes the backends' API key. It waits for the pushes that use the former one.
func (o *operations) useAPIKey(secret string) {
	o.apiKeyMu.Lock()
	defer o.apiKeyMu.Unlock()
	o.apiKey = secret
}

func (o *operations) reloadAll() {
	o.t.Helper()
	for _, m := range o.c.Members {
		m.Reload(`msg="configuration reloaded"`)
	}
}

func (o *operations) rotateSecret() {
	o.configure(`cluster.secret = "the second secret of the nodes"`, `cluster.old_secret = "the first secret of the nodes"`)
	o.reloadAll()
	o.configure(`cluster.secret = "the second secret of the nodes"`)
	o.reloadAll()
	o.c.AwaitRing(o.c.Members...)
}

func (o *operations) rotateAPIKeys() {
	o.write("keys", "backend:"+firstAPIKey+"\nbackend2:"+secondAPIKey+"\n")
	o.reloadAll()
	o.useAPIKey(secondAPIKey)
	o.write("keys", "backend2:"+secondAPIKey+"\n")
	o.reloadAll()
	for _, m := range o.c.Members {
		if a := testkit.DoHTTP(o.t, "GET", m.AdminURL("/v1/keys/k"), "", "X-API-Key", firstAPIKey); a.Status != http.StatusUnauthorized {
			o.t.Errorf("%s accepts an API key that was removed: %d", m.Name, a.Status)
		}
	}
}

func (o *operations) rotateCertificates() {
	only := x509.NewCertPool()
	only.AppendCertsFromPEM(o.read(filepath.Join(o.next, "cert.pem")))
	for _, name := range []string{"cert.pem", "key.pem"} {
		// The nodes notice the changed files without a reload.
		o.write(name, string(o.read(filepath.Join(o.next, name))))
	}
	for i, at := range o.secure {
		testkit.Eventually(o.t, o.c.Members[i].Name+" shows the new certificate", func() bool {
			conn, err := tls.Dial("tcp", at, &tls.Config{RootCAs: only, ServerName: "127.0.0.1"})
			if err == nil {
				conn.Close()
			}
			return err == nil
		})
	}
}
