package apps

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// removalFlags open the keys that begin with "in:" to all users, and give each user a personal key.
func removalFlags(more ...string) []string {
	return userNodeFlags(append([]string{"--personal-key-prefix", "me:#", "--namespace", `[{"prefix":"in:","subscribe":"users"}]`}, more...)...)
}

func joinWithDevice(n *testkit.Node, key string, users ...string) {
	n.T.Helper()
	for _, user := range users {
		deviceAck(n, url.PathEscape(key), "id=0&device=phone&token="+signUserJWT(n.T, user))
	}
}

// expectWoken pushes a message, and checks whom its wake-up names.
func expectWoken(n *testkit.Node, r *webhookReceiver, key string, want ...string) {
	n.T.Helper()
	id := pushForWake(n, url.PathEscape(key), "?wake_after=1")
	var got []string
	testkit.Eventually(n.T, "a wake-up in "+key, func() bool {
		all := r.wakeEvents()[key]
		i := slices.IndexFunc(all, func(e wakeEvent) bool { return e.Message == id })
		if i >= 0 {
			got = all[i].Users
		}
		return i >= 0
	})
	if !slices.Equal(got, want) {
		n.T.Fatalf("the wake-up in %s names %q, want %q", key, got, want)
	}
}

func removeReceipts(n *testkit.Node, key, user string) (missing []string) {
	n.T.Helper()
	done, err := newUserPublisher(n).RemoveReceipts(n.T.Context(), key, user)
	if err != nil {
		n.T.Fatal(err)
	}
	return done.Missing
}

func TestBannedUserIsNotWokenUntilTheUserReturns(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	r := startWebhookReceiver(t)
	flags := removalFlags(append(r.flags("5s"), "--revocations-keep", "1s")...)
	n := testkit.StartNode(t, flags...)
	joinWithDevice(n, "in:room", "ann", "bob")
	joinWithDevice(n, "in:alone", "bob")
	deleteOfUser(n, "bob", "/tokens", `{"closed":0}`)
	n = n.Restart(flags...)
	silent := []string{"me:#bob", "in:box#bob", "in:alone"}
	for _, key := range silent {
		pushForWake(n, url.PathEscape(key), "?wake_after=1")
	}
	expectWoken(n, r, "in:room", "ann")

	// The tokens are no longer revoked, but an expired token is no return.
	n.CentrifugeConnectReply(sdkToken(t, `{"sub":"bob","exp":1}`))
	expectWoken(n, r, "in:room", "ann")
	for _, key := range silent {
		if got := r.wakeEvents()[key]; len(got) > 0 {
			t.Errorf("the backend was asked to wake somebody for %s: %+v", key, got)
		}
	}

	testkit.ConnectRawCentrifuge(t, n, signUserJWT(t, "bob"))
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	expectWoken(n.Restart(flags...), r, "in:room", "ann", "bob")
}

func TestBanCoversAcceptedTokensFromTheFuture(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	n := testkit.StartNode(t, removalFlags()...)
	now := time.Now().Unix()
	sign := func(iat any, more string) string {
		return sdkToken(t, fmt.Sprintf(`{"sub":"bob","iat":%v%s}`, iat, more))
	}
	tokens := []string{sign(now*1000, ""), sign(now+55, ""), sign(fmt.Sprintf("%d.5", now+56), ""), sign(fmt.Sprintf(`"%d"`, now+57), "")}
	for _, token := range tokens {
		deviceAck(n, "in:a", "id=0&token="+token)
	}
	forKey := sign(now+58, `,"channel":"in:a"`)
	deviceAck(n, "in:a", "id=0&token="+forKey)
	expectUserJWTRefused(n, sign(now+3600, ""))
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	n = n.Restart(removalFlags()...)
	tokens = append(tokens, sign(now+59, ""))
	testkit.ConnectRawCentrifuge(t, n, tokens[len(tokens)-1])

	deleteOfUser(n, "bob", "/tokens", `{"closed":1}`)
	testkit.ConnectRawCentrifuge(t, n, signUserJWT(t, "bob"))
	testkit.ConnectRawCentrifuge(t, n, sign(now+60, ""))
	for _, token := range tokens {
		expectUserJWTRefused(n, token)
	}
	expectAckRefused(t, callAckRoute(n, "POST", "in:a?id=0", forKey), http.StatusForbidden, "token")
}

// awaitPingAfterMessage subscribes a device of user, and returns when its next pongs would
// acknowledge a message.
func awaitPingAfterMessage(n *testkit.Node, key, user string) *pongClient {
	n.T.Helper()
	c := connectPongClient(n.T, n, user, devicePhone)
	c.ask("subscribe", `{"channel":%q}`, key)
	devicePush(n, key, 1, 1)
	c.await(`"data":1`)
	c.await("{}")
	return c
}

func TestPongDoesNotBringBackARemovedPosition(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, removalFlags()...)
	c := awaitPingAfterMessage(n, "in:a", "bob")
	removeReceipts(n, "in:a", "bob")
	c.pong(c.pings)
	expectDevicePosition(n, "in:a", "bob", "phone", "")

	c.ask("unsubscribe", `{"channel":"in:a"}`)
	c.ask("subscribe", `{"channel":"in:a"}`)
	c.pongUntil(n, "in:a", "bob", "phone", devicePush(n, "in:a", 2, 2))
}

func TestNodeThatMissedARemovalDoesNotBringBackThePosition(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	cluster := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Nodes: 2, Flags: removalFlags()})
	asked, cutOff := cluster.Members[0], cluster.Members[1]
	c := awaitPingAfterMessage(cutOff.Node, "in:a", "bob")
	cutOff.Proxy.Cut()
	if missing := removeReceipts(asked.Node, "in:a", "bob"); !slices.Equal(missing, []string{cutOff.Name}) {
		t.Errorf("the removal reports %q as missing, want %s", missing, cutOff.Name)
	}
	testkit.WaitOut(t, time.Second) // A node relies on its last read of the removals for this long.
	c.pong(c.pings)
	expectDevicePosition(cutOff.Node, "in:a", "bob", "phone", "")

	joinWithDevice(asked.Node, "in:a", "ann")
	deleteOfUser(asked.Node, "ann", "", `{"closed":0,"missing":["`+cutOff.Name+`"],"deleted":1}`)
}

func TestRequestInProgressDoesNotOutliveTheEndOfAccess(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, r := range map[string]struct{ method, path, end string }{
		"acknowledgement and removal": {"POST", "/v1/ack/in:a?id=0&device=phone", "/v1/keys/in:a/receipts?user=bob"},
		"acknowledgement and erasure": {"POST", "/v1/ack/in:a?id=0&device=phone", "/v1/users/bob"},
		"subscription and removal":    {"GET", "/v1/sub/in:a?device=phone", "/v1/keys/in:a/receipts?user=bob"},
		"history and ban":             {"GET", "/1/msg/get?k=in:a&m=0", "/v1/users/bob/tokens"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var node atomic.Pointer[testkit.Node]
			var calls atomic.Int32
			// The hook allows the first request, but answers only after the user's access has ended.
			backend := startSDKBackend(t, func(sdkHookCall) string {
				if calls.Add(1) > 1 {
					return `{"error":{"code":103,"message":"permission denied"}}`
				}
				if got := testkit.DoHTTP(t, "DELETE", node.Load().AdminURL(r.end), ""); got.Status != http.StatusOK {
					t.Errorf("DELETE %s: %d %s", r.end, got.Status, got.Body)
				}
				node.Load().Push("in:a", `"secret"`, "")
				return `{"result":{}}`
			})
			n := testkit.StartNode(t, userNodeFlags(append(backend.flags("subscribe"), "--namespace", `[{"prefix":"in:","subscribe":"backend","history":"backend"}]`)...)...)
			node.Store(n)
			got := testkit.DoHTTP(t, r.method, n.PublicURL(r.path+"&token="+signUserJWT(t, "bob")), "")
			if calls.Load() == 0 || strings.Contains(got.Body, "secret") {
				t.Errorf("after %d calls of the hook, the client got %d %s", calls.Load(), got.Status, got.Body)
			}
			expectDevicePosition(n, "in:a", "bob", "phone", "")
		})
	}
}

func TestErasureRemovesTheDataOfOneUser(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		testenv.Slow(t)
		r, s := startWebhookReceiver(t), testkit.StartPushService(t, nil)
		cfg.Nodes, cfg.Flags = 2, removalFlags(slices.Concat(r.flags("5s"), s.Flags())...)
		c := testkit.NewCluster(t, cfg)
		n, other := c.Members[0].Node, c.Members[1].Node
		token := signUserJWT(t, "bob")
		joinWithDevice(n, "in:a", "ann", "bob")
		joinWithDevice(other, "in:b", "bob")
		subscribeWebPush(n, s, token, "in:c")
		expectWoken(n, r, "in:a", "ann", "bob")
		woken := r.wakeEvents()["in:a"][0].Message
		n.Push("me:%23bob", "1", "")
		connectPongClient(t, other, "bob", devicePhone).ask("subscribe", `{"channel":"in:d"}`)
		n.ExpectWhy("in:a", woken, n.Why("in:a", woken).Outcome, "bob")

		testkit.Eventually(t, "all nodes apply the erasure", func() bool {
			out, errs, code := testkit.RunCommand(t, "", "user", "erase", "bob", "--admin", n.Admin[0])
			if !strings.HasPrefix(out, `erased user "bob"`) {
				t.Fatalf("gopush user erase printed %q and %q", out, errs)
			}
			return code == 0
		})
		expectUserJWTRefused(other, token)
		pushForWake(n, "me:%23bob", "?wake_after=1")
		expectWoken(n, r, "in:a", "ann")
		if err := other.Stop(); err != nil { // The node now writes everything that it still has.
			t.Fatal(err)
		}
		for _, key := range []string{"in:a", "in:b", "in:d"} {
			expectDevicePosition(n, key, "bob", "phone", "")
		}
		expectDevicePosition(n, "in:a", "ann", "phone", deviceNothing)
		awaitWebPushUsers(n, "in:c")
		if d := getUserDetails(n, "bob"); !d.LastSeen.IsZero() {
			t.Errorf("the user was last seen at %v, want no time", d.LastSeen)
		}
		if stored, events := n.History("me:#bob", "").IDs(), r.wakeEvents()["me:#bob"]; len(stored) != 1 || len(events) > 0 {
			t.Errorf("the personal key has the messages %v and the wake-ups %+v, want only the later message", stored, events)
		}
		if why := fmt.Sprintf("%+v", whyExplanation(n, "in:a", woken)); strings.Contains(why, "bob") {
			t.Errorf("gopush why still names the user: %s", why)
		}
	})
}

// The bans that version 0.3.0 has stored apply to wake-ups, unless the user has returned since.
func TestBansOfTheThirdReleaseApplyToWakeUps(t *testing.T) {
	t.Parallel()
	r := startWebhookReceiver(t)
	flags := append(removalFlags(r.flags("5s")...), testkit.StoreFlags(t, "redis")...)
	old := testkit.StartNodeWith(t, t.TempDir(), []string{server.Release(t, "0.3.0")}, flags...)
	joinWithDevice(old, "in:a", "ann", "back", "gone")
	for _, user := range []string{"gone", "back"} {
		if _, err := newUserPublisher(old).RevokeUser(t.Context(), user); err != nil {
			t.Fatal(err)
		}
	}
	testkit.ConnectRawCentrifuge(t, old, signUserJWT(t, "back"))
	testkit.WaitOut(t, 2*time.Second) // An earlier disconnect could be the work of the ban.
	if err := old.Stop(); err != nil {
		t.Fatal(err)
	}
	expectWoken(testkit.StartNodeIn(t, old.Dir, flags...), r, "in:a", "ann", "back")
}
