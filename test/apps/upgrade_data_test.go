package apps

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// appData is what an app's users have left in a store.
type appData struct {
	bannedToken, receipts, browsers, publicKey string
}

func getBody(t *testing.T, method, url string) string {
	t.Helper()
	a := testkit.DoHTTP(t, method, url, "")
	if a.Status != http.StatusOK {
		t.Fatalf("%s %s: %d %s", method, url, a.Status, a.Body)
	}
	return a.Body
}

func readAppData(n *testkit.Node, bannedToken string) appData {
	return appData{
		bannedToken: bannedToken,
		receipts:    getBody(n.T, "GET", n.AdminURL("/v1/keys/room:1/receipts?user=carol")),
		browsers:    getBody(n.T, "GET", n.AdminURL("/v1/keys/room:1/webpush")),
		publicKey:   getBody(n.T, "GET", n.PublicURL("/v1/webpush")),
	}
}

// storeAppData stores messages with a sender, a consumer group, a position, a Web Push
// subscription and a ban.
func storeAppData(n *testkit.Node, service *testkit.PushService) appData {
	t := n.T
	alice := dialGroupClient(t, n, "alice")
	if err := alice.create("phone"); err != nil {
		t.Fatal(err)
	}
	writer := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, signUserJWT(t, "alice")))
	writer.Ask("publish", `{"channel":"room:1","data":1}`)
	writer.Ask("publish", `{"channel":"room:1","data":2}`)
	ids := alice.expect(">", "1", "2")
	alice.acknowledge(ids[0])
	n.Push("room:1", "3", "")
	acknowledgeForWake(n, "room:1", "carol", "laptop", ids[1])
	subscribeWebPush(n, service, signUserJWT(t, "carol"), "room:1")
	banned := signUserJWT(t, "spammer")
	getBody(t, "DELETE", n.AdminURL("/v1/users/spammer/tokens"))
	return readAppData(n, banned)
}

// expectAppData checks the data that a node of the release r has stored.
func (r release) expectAppData(n *testkit.Node, want appData) {
	t := n.T
	if got := readAppData(n, want.bannedToken); got != want || !strings.Contains(got.receipts, "laptop") || !strings.Contains(got.browsers, "carol") {
		t.Errorf("the node has\n%+v\nwant\n%+v", got, want)
	}
	if a := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/ack/room:1?token="+want.bannedToken), ""); a.Status != http.StatusForbidden {
		t.Errorf("the banned user gets %d %s, want 403", a.Status, a.Body)
	}
	if got := getBody(t, "GET", n.AdminURL("/v1/keys/room:1/messages")); strings.Count(got, `"user":"alice"`) != 2 {
		t.Errorf("the messages are %s, want two from alice", got)
	}
	for _, user := range r.groupUsers {
		c := dialGroupClient(t, n, user)
		c.acknowledge(append(c.expect("0", "2"), c.expect(">", "3")...)...)
	}
}

func appFlags(t *testing.T) (*testkit.PushService, []string) {
	service := testkit.StartPushService(t, testkit.NewAuthority(t, "push"))
	return service, webPushFlags(service, "--namespace", `[{"prefix":"room:","subscribe":"users","publish":"users"}]`)
}

// release is a released version that knows users.
type release struct {
	binary string
	// groupUsers lists the users who can use the consumer group that alice has created.
	groupUsers []string
}

func latestRelease(t *testing.T) release { return release{server.Released(t), []string{"alice"}} }

func forEachRelease(t *testing.T, test func(t *testing.T, r release)) {
	t.Parallel()
	server.ForEachRelease(t, "0.4.0", func(t *testing.T, binary string) { test(t, release{binary, []string{"alice"}}) })
	// In version 0.3.0, all users share a consumer group.
	t.Run("0.3.0", func(t *testing.T) { test(t, release{server.Release(t, "0.3.0"), []string{"bob", "alice"}}) })
}

func TestDataOfUsersSurvivesTheUpgrade(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r release) {
		testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
			service, flags := appFlags(t)
			flags = append(flags, store...)
			old := testkit.StartNodeWith(t, t.TempDir(), []string{r.binary}, flags...)
			stored := storeAppData(old, service)
			old.Kill()
			r.expectAppData(testkit.StartNodeIn(t, old.Dir, flags...), stored)
		})
	})
}

func TestDataOfUsersIsRestoredFromABackupOfTheReleasedVersion(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r release) {
		t.Parallel()
		dir := t.TempDir()
		service, flags := appFlags(t)
		old := testkit.StartNodeWith(t, t.TempDir(), []string{r.binary}, flags...)
		stored, file := storeAppData(old, service), filepath.Join(dir, "gopush.backup")
		testkit.RunToEnd(t, exec.Command(r.binary, "backup", file, "--admin", old.Admin[0]))
		testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "restore", file, "--data", filepath.Join(dir, "data")))
		r.expectAppData(testkit.StartNodeIn(t, dir, flags...), stored)
	})
}

// The webhook gets the events that have waited, and not those that it has already accepted.
func TestEventsSurviveTheUpgrade(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	server.ForEachRelease(t, "0.3.0", checkEventsSurvive)
}

func checkEventsSurvive(t *testing.T, released string) {
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		r := startWebhookReceiver(t)
		flags := append(r.flags("1h"), store...)
		old := testkit.StartNodeWith(t, t.TempDir(), []string{released}, flags...)
		connectForEvents(t, old, "accepted")
		r.await(cameOnline, "accepted")
		r.answerWith(http.StatusServiceUnavailable)
		connectForEvents(t, old, "waiting")
		testkit.Eventually(t, "the webhook refuses the event", func() bool { return len(r.allRequests()) > 1 })
		stopNode(old)

		r.answerWith(http.StatusNoContent)
		testkit.StartNodeIn(t, old.Dir, flags...)
		r.await(cameOnline, "waiting")
		for _, request := range r.allRequests()[1:] {
			if strings.Contains(request.Body, `"accepted"`) {
				t.Errorf("the webhook gets an event again: %s", request.Body)
			}
		}
	})
}

// The first node leaves an index of keys, a pending erasure, and jobs with priorities.
func TestIndexErasuresAndPrioritiesSurviveAChangeOfVersion(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	check := func(t *testing.T, from, to string) {
		testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
			a, r, dir := &personalApp{}, startWebhookReceiver(t), t.TempDir()
			start := func(binary, namespaces string) {
				flags := slices.Concat(userNodeFlags("--namespace", namespaces), r.flags("5s"), store)
				a.Node = testkit.StartNodeWith(t, dir, []string{binary}, flags...)
			}
			start(from, personalNamespaces)
			a.Push("answer:1%23ada", "1", "")
			a.beginLongErasure("zelda")
			a.Push("deadline", "1", "?priority=high&wake_after=3")
			a.Push("scheduled", "1", "?priority=low&wake_after=1&delay=3")
			a.Kill()

			// Without its namespace, only the stored index can lead to the answer.
			start(to, `[{"prefix":"inbox:","inbox":true,"personal":true}]`)
			a.admin("GET", "/v1/users/ada/keys", "", `"answer:1#ada"`)
			a.awaitErasure("zelda")
			r.expectPriority("high", "deadline")
			r.expectPriority("low", "scheduled")
		})
	}
	server.ForEachRelease(t, "0.7.0", func(t *testing.T, released string) { check(t, released, testkit.BinaryPath()) })
	t.Run("return", func(t *testing.T) {
		testenv.Repetition(t)
		check(t, testkit.BinaryPath(), server.Released(t))
	})
}

// In a cluster of both versions, each node reads what the other has stored, and applies its bans.
func TestUsersInAClusterWithTheReleasedVersion(t *testing.T) {
	r := latestRelease(t)
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		service, flags := appFlags(t)
		cfg.Nodes, cfg.Idle, cfg.Flags = 2, true, flags
		c := testkit.NewCluster(t, cfg)
		old, current := c.Members[0], c.Members[1]
		old.Binary = r.binary
		c.StartAll()
		testkit.Eventually(t, "the nodes are linked", func() bool {
			return strings.Count(callAPI(old.Node, "/info", "{}")+callAPI(current.Node, "/info", "{}"), `"uid"`) == 4
		})
		r.expectAppData(current.Node, storeAppData(old.Node, service))

		for asked, other := range map[*testkit.Member]*testkit.Member{old: current, current: old} {
			user := "user-of-" + other.Name
			client := testkit.ConnectWire(t, other.Node, fmt.Sprintf(`{"token":%q}`, signUserJWT(t, user)))
			getBody(t, "DELETE", asked.AdminURL("/v1/users/"+user+"/tokens"))
			if got := client.Next(); got.CloseCode != 3503 {
				t.Errorf("after a ban at %s, the client of %s got %+v, want the close code 3503", asked.Name, other.Name, got)
			}
		}
	})
}
