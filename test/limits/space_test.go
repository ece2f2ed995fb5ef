package limits

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// shareText is a part of every error for a client that has used up its share.
const shareText = "has used up its share of the store"

// smallStore is the size of the stores in these tests. An empty Redis takes about 1.5 MiB of it.
const smallStore = 8 << 20

// spaceFlags returns the flags of a node on which only the space in the store limits a user.
func spaceFlags(more ...string) []string {
	return append([]string{
		"--auth", "token", "--jwt.hmac-secret", testkit.JWTSecret, "--client-publish-rate", "0", "--client-publish-bytes", "0",
		"--events", "--max-subscriptions-per-connection", "0", "--max-position-keys-per-user", "100000", "--namespace", `[
			{"prefix":"", "subscribe":"users", "publish":"users"},
			{"prefix":"events:", "key_events":true},
			{"prefix":"typing:", "expire":"0s"},
			{"prefix":"wake:", "max_stored":1, "wake_after":"1h"}]`,
	}, more...)
}

func startSmallRedis(t *testing.T) *server.Server {
	t.Helper()
	return server.StartRedis(t, "--maxmemory", fmt.Sprint(smallStore), "--maxmemory-policy", "noeviction")
}

// storable is one way in which a client makes the node store data.
type storable struct {
	name  string
	kind  quota.Kind
	cause string // how the problem in the status names the kind; empty if the data cannot grow
	fill  func(*greedyUser) string
}

// storables lists everything that a client can make the node store.
func storables() []storable {
	return []storable{
		{"messages", quota.Messages, `messages of the key "room:large"`, (*greedyUser).fillMessages},
		{"keys", quota.Messages, "messages", (*greedyUser).fillKeys},
		{"idempotency keys", quota.Messages, "messages", (*greedyUser).fillIdempotencyKeys},
		{"deadlines", quota.Deadlines, "deadlines", (*greedyUser).fillDeadlines},
		{"owners of keys", quota.Claims, "entries for the keys of unstored messages", (*greedyUser).fillClaims},
		{"groups", quota.Groups, "consumer groups", (*greedyUser).fillGroups},
		{"consumers", quota.Groups, `consumer groups of the key "room:consumers"`, (*greedyUser).fillConsumers},
		{"pending entries", quota.Groups, `consumer groups of the key "room:backlog"`, (*greedyUser).fillPendingEntries},
		{"positions", quota.Positions, "positions", (*greedyUser).fillPositions},
		{"Web Push subscriptions", quota.WebPush, "Web Push subscriptions", (*greedyUser).fillWebPush},
		{"events", quota.Events, "events", (*greedyUser).fillEvents},
		{"last_seen", quota.LastSeen, "", (*greedyUser).fillLastSeen},
	}
}

func TestEveryKindOfDataIsTried(t *testing.T) {
	for _, kind := range quota.Kinds() {
		if !slices.ContainsFunc(storables(), func(s storable) bool { return s.kind == kind }) {
			t.Errorf("no user tries to fill the store with %s", kind)
		}
	}
}

// One user tries to fill a small Redis with each kind of data. Redis needs the most space for all
// of them.
func TestOneUserCannotFillTheStore(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, s := range storables() {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			u := &greedyUser{t: t, push: testkit.StartPushService(t, nil)}
			store := []string{"--store", "redis", "--redis.address", startSmallRedis(t).Addr}
			n := testkit.StartNode(t, slices.Concat(spaceFlags(store...), startPublishHook(t), u.push.Flags(), []string{"--webpush.max-per-user", "100000"})...)
			u.connect(n)
			if s.cause == "" {
				for range 100 {
					s.fill(u)
				}
				expectOthersServed(t, n)
				for _, c := range readSpace(t, n).Clients {
					if c.Kinds[s.kind] > smallStore/1000 {
						t.Errorf("the status lists %+v, want at most one sample of %s", c, s.kind)
					}
				}
				return
			}
			u.fillShare(s.fill, n)
			expectOthersServed(t, n)
			expectNamed(t, n, s)
		})
	}
}

// startPublishHook starts a hook that gives each message a new idempotency key, and returns the
// flags for it.
func startPublishHook(t *testing.T) []string {
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"result":{"idempotency_key":%q}}`, rand.Text())
	}))
	t.Cleanup(hook.Close)
	return []string{"--hooks.publish", hook.URL, "--hooks.timeout", testkit.WaitTimeout.String(), "--namespace", `[{"prefix":"hooked:", "publish":"backend", "max_stored":1}]`}
}

// fillShare calls fill until the node refuses. The node is cautious with data that it has not
// measured yet. So the user then waits, and tries again with a new connection to the node "next".
func (u *greedyUser) fillShare(fill func(*greedyUser) string, next *testkit.Node) {
	u.t.Helper()
	u.fillUntilRefused(fill)
	testkit.WaitOut(u.t, 2100*time.Millisecond)
	u.connect(next)
	u.fillUntilRefused(fill)
}

func (u *greedyUser) fillUntilRefused(fill func(*greedyUser) string) {
	u.t.Helper()
	const attempts = 400 // enough to fill the store with the smallest objects
	refusal := ""
	for i := 0; i < attempts && refusal == ""; i++ {
		// On a busy machine, Redis can miss a health check. That is no refusal of this user.
		refusal = fill(u)
		if strings.HasSuffix(refusal, "store unavailable") {
			testkit.Eventually(u.t, "the store to accept pushes", func() bool { return u.node.TryPush("probe", "1", "") == nil })
			refusal = ""
		}
	}
	if !strings.Contains(refusal, shareText) {
		u.t.Errorf("the user's last error is %q, want %q", refusal, shareText)
	}
}

// expectOthersServed checks that a backend can push, and that another user can publish and
// acknowledge.
func expectOthersServed(t *testing.T, n *testkit.Node) {
	t.Helper()
	text := strings.Repeat("x", 5000)
	bob := connectUser(t, n, "bob")
	for i := range 10 {
		key := fmt.Sprint("room:bob", i)
		if r := bob.Ask("publish", `{"channel":%q,"data":%q}`, key, text); r.Error.Code != 0 {
			t.Errorf("another user publishes: %+v", r.Error)
		}
		id := n.PushID(key, text, "")
		if r := bob.Ask("rpc", `{"method":"gopush.ack","data":{"key":%q,"id":%q,"device":"phone"}}`, key, id); r.Error.Code != 0 {
			t.Errorf("another user acknowledges: %+v", r.Error)
		}
		if t.Failed() {
			return
		}
	}
}

// spaceStatus is the member "space" of the status.
type spaceStatus struct {
	CapacityBytes int   `json:"capacity_bytes"`
	ClientBytes   int64 `json:"client_bytes"`
	Clients       []struct {
		User, Address string
		Bytes         int64
		Kinds         map[quota.Kind]int64
	}
}

func readSpace(t *testing.T, n *testkit.Node) spaceStatus {
	t.Helper()
	var status struct{ Space spaceStatus }
	if got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/status"), ""); json.Unmarshal([]byte(got.Body), &status) != nil {
		t.Fatalf("GET /v1/status: %d %s", got.Status, got.Body)
	}
	return status.Space
}

// expectNamed checks that the status names the greedy user and the cause.
func expectNamed(t *testing.T, n *testkit.Node, s storable) {
	t.Helper()
	var problems []string
	isNamed := testkit.Poll(func() bool {
		problems = nil
		for _, p := range n.Status().Problems {
			if p.Code == "client_share_used_up" {
				problems = append(problems, p.Text)
			}
		}
		return len(problems) == 1 && strings.Contains(problems[0], `the user "mallory"`) && strings.Contains(problems[0], "mostly "+s.cause)
	})
	if !isNamed {
		t.Fatalf("the problems with shares are %q, want one that names the user and %s", problems, s.cause)
	}
	if c := readSpace(t, n).Clients; len(c) == 0 || c[0].User != greedyName || c[0].Kinds[s.kind] < c[0].Bytes/2 {
		t.Errorf("the status lists %+v, want first the user with mostly %s", c, s.kind)
	}
}

// The share holds on the other stores, too, and ends when a backend deletes the data.
func TestShareEndsWithItsData(t *testing.T) {
	testenv.Slow(t)
	testkit.ForEachStore(t, []string{"memory", "pebble", "postgres"}, func(t *testing.T, store []string) {
		// The disks of these stores are large, or their size is unknown.
		n := testkit.StartNode(t, spaceFlags(append(store, "--client-store-bytes", fmt.Sprint(smallStore))...)...)
		u := &greedyUser{t: t}
		u.connect(n)
		u.fillShare((*greedyUser).fillMessages, n)
		expectOthersServed(t, n)
		expectNamed(t, n, storables()[0])
		if out, _, _ := testkit.RunCommand(t, "", "top", "--admin", n.Admin[0]); !strings.Contains(out, `the user "mallory" has about`) {
			t.Errorf("gopush top does not name the user:\n%s", out)
		}
		if got := n.MetricValue("gopush_client_share_used_up"); got != 1 {
			t.Errorf("gopush_client_share_used_up is %v, want 1", got)
		}
		n.AskRedis("DEL", "room:large")
		// A message that is deleted before the node has seen it in the store could still be on its way
		// there. It counts until the first check after 30 seconds, which can be a minute later.
		if !testkit.PollFor(2*time.Minute, func() bool { return readSpace(t, n).ClientBytes < smallStore/10 }) {
			t.Fatal("the deleted messages still count after two minutes")
		}
		// The first connection has answered no pings during the wait, so the node may have closed
		// it.
		u.connect(n)
		if r := u.wire.Ask("publish", `{"channel":"room:large","data":1}`); r.Error.Code != 0 {
			t.Errorf("the user publishes after the deletion: %+v", r.Error)
		}
	})
}

// Neither another node nor a restart gives a user a new share.
func TestShareHoldsInAClusterAndAfterARestart(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: spaceFlags(), Idle: true})
	c.Store = startSmallRedis(t)
	c.StartAll()
	first, second := c.Members[0], c.Members[1]
	u := &greedyUser{t: t}
	u.connect(first.Node)
	u.fillShare((*greedyUser).fillMessages, second.Node)
	expectNamed(t, first.Node, storables()[0])

	for _, m := range c.Members {
		if err := m.Terminate(); err != nil {
			t.Fatal(err)
		}
	}
	c.StartAll()
	for _, m := range c.Members {
		u.connect(m.Node)
		u.fillUntilRefused((*greedyUser).fillMessages)
	}
	// One share is at most a quarter of the store. A second would be another sixth.
	if stored := len(first.StoredMessages("room:large")) * 20_000; stored > smallStore/4 || stored < smallStore/16 {
		t.Errorf("the user has stored %d bytes, want a sixteenth to a quarter of %d", stored, smallStore)
	}
	expectOthersServed(t, second.Node)
}
