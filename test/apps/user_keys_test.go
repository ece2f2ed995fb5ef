package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

const personalNamespaces = `[{"prefix":"inbox:","inbox":true,"personal":true},{"prefix":"answer:","personal":true}]`

// awaitIndex waits until the scan for older keys has ended.
func (n phoneNode) awaitIndex() {
	n.T.Helper()
	testkit.Eventually(n.T, "an erasure ends at once", func() bool {
		got := testkit.DoHTTP(n.T, "DELETE", n.AdminURL("/v1/users/nobody"), "")
		return got.Status == 200 && !strings.Contains(got.Body, "pending")
	})
}

// existingKeys returns the sorted keys that match a pattern, without using the index.
func (n phoneNode) existingKeys(pattern string) (keys []string) {
	client := n.RedisClient(n.T)
	defer client.Close()
	all := client.Scan(n.T.Context(), 0, pattern, 1000).Iterator()
	keys = slices.Sorted(all.Vals(n.T.Context()))
	if err := all.Err(); err != nil {
		n.T.Fatal(err)
	}
	return keys
}

// awaitKeysOf waits until exactly the given sorted keys end in the ID of user, which may be "*".
func (n phoneNode) awaitKeysOf(user string, want ...string) {
	n.T.Helper()
	var got []string
	if !testkit.Poll(func() bool {
		got = n.existingKeys("*#" + user)
		return slices.Equal(got, want)
	}) {
		n.T.Fatalf("%s has the keys %q, want %q", user, got, want)
	}
}

// eraseAndExpectKeys erases ada, and waits until only the given sorted keys exist.
func (n phoneNode) eraseAndExpectKeys(want ...string) {
	n.T.Helper()
	n.admin("DELETE", "/v1/users/ada", "", "")
	n.awaitKeysOf("*", want...)
}

func TestErasureFindsKeysFromEveryPath(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		n := phoneNode{Node: testkit.StartNode(t, deviceFlags(append(store, "--namespace", personalNamespaces)...)...)}
		n.awaitIndex()
		n.Push("inbox:push%23ben", "1", "")
		for range 2 { // The second time, the node must not rely on its cache.
			n.Push("inbox:push%23ada", "1", "")
			n.Push("inbox:replace%23ada", "1", "?replace=a")
			n.Push("inbox:later%23ada", "1", "?delay=3600&schedule=dentist")
			n.AskRedis("XADD", "inbox:xadd#ada", "*", "data", "1")
			n.AskRedis("XGROUP", "CREATE", "inbox:group#ada", "workers", "$", "MKSTREAM")
			n.RegisterToken("inbox:token%23ada", "")
			n.send("PUT", n.AdminURL("/v1/stream/answer:1%23ada"), "", 201, "")
			fork := testkit.DoHTTP(t, "PUT", n.AdminURL("/v1/stream/answer:2%23ada"), "", "Stream-Forked-From", "/v1/stream/answer:1%23ada")
			if keys := n.existingKeys("*#ada"); len(keys) != 6 {
				t.Fatalf("the keys are %q, want 6; the fork got %d %s", keys, fork.Status, fork.Body)
			}
			n.eraseAndExpectKeys("inbox:push#ben")
			n.admin("DELETE", "/v1/keys/inbox:token%23ada/tokens", "", `"revoked":0`)
			if got := n.admin("GET", "/v1/keys/inbox:later%23ada/scheduled", "", ""); strings.Contains(got, "dentist") {
				t.Errorf("the scheduled push has survived: %s", got)
			}
		}
	})
}

func TestKeysOfTheSixthReleaseAreScanned(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		old := testkit.StartNodeWith(t, t.TempDir(), []string{server.Release(t, "0.6.0")}, deviceFlags(store...)...)
		old.Push("inbox:old%23ada", "1", "")
		old.Push("inbox:later%23ada", "1", "?delay=3600")
		if err := old.Stop(); err != nil {
			t.Fatal(err)
		}

		n := phoneNode{Node: testkit.StartNodeIn(t, old.Dir, deviceFlags(append(store, "--namespace", personalNamespaces)...)...)}
		testkit.Eventually(t, "the keys are listed", func() bool {
			got := n.admin("GET", "/v1/users/ada/notifications", "", "")
			return strings.Contains(got, "inbox:old") && strings.Contains(got, "inbox:later")
		})
	})
}

func TestStatusNamesAScanThatWaitsForRoom(t *testing.T) {
	t.Parallel()
	// An empty Redis already takes more than the 1 % that this reserve leaves.
	store := server.StartRedis(t, "--maxmemory", "50mb")
	flags := deviceFlags("--store", "redis", "--redis.address", store.Addr, "--backend-reserve", "99")
	n := phoneNode{Node: testkit.StartNode(t, flags...)}
	n.Push("answer:1%23ada", "1", "")
	n.Node = n.Restart(append(flags, "--namespace", personalNamespaces)...)
	isReported := func() bool { return strings.Contains(n.admin("GET", "/v1/status", "", ""), "erasures stay pending") }
	testkit.Eventually(t, "the status names the scan", isReported)
	n.admin("DELETE", "/v1/users/ben", "", `"pending":true`)

	admin := testkit.Dial(t, store.Addr)
	admin.Send("CONFIG SET maxmemory 10gb\r\n")
	admin.Expect("+OK\r\n")
	testkit.Eventually(t, "the scan ends", func() bool { return !isReported() })
	n.admin("GET", "/v1/users/ada/keys", "", `{"keys":["answer:1#ada"]}`)
}

func TestBadgeAndReportReadTheInboxesOfAllOrganisations(t *testing.T) {
	t.Parallel()
	s := testkit.StartPhoneServices(t)
	n := phoneNode{testkit.StartNode(t, deviceFlags(append(s.Flags(`"badge":true`), "--namespace", personalNamespaces)...)...), s}
	n.awaitIndex()
	phone := n.newPhone("ios", "ada")
	for i := range 3 {
		n.Push(fmt.Sprintf("inbox:org%d%%23ada", i), "1", "")
	}
	n.Push("answer:1%23ada", "1", "")
	n.Push("inbox:org0%23ben", "1", "")
	n.wake("inbox:org0#ada", "hello")
	if got := s.Await(t, phone.token, 1)[0]; got.Badge == nil || *got.Badge != 4 {
		t.Errorf("the notification is %+v, want the badge 4", got)
	}
	n.admin("DELETE", "/v1/keys/inbox:org1%23ada/messages", "", "")
	if got := s.Await(t, phone.token, 2)[1]; got.Badge == nil || *got.Badge != 3 {
		t.Errorf("the update is %+v, want the badge 3", got)
	}
	n.admin("POST", "/v1/keys/inbox:muted%23ada/inbox?user=ada", `{"mute":true}`, "")
	n.Push("inbox:later%23ada", "1", "?delay=3600")
	report := n.admin("GET", "/v1/users/ada/notifications", "", "")
	for key, want := range map[string]bool{"inbox:org2#ada": true, "inbox:muted#ada": true, "inbox:later#ada": true, "answer:": false, "#ben": false} {
		if strings.Contains(report, key) != want {
			t.Errorf("the report names %s: %t, want %t", key, !want, want)
		}
	}
}

// The erasure reaches one node, and must make all nodes enter their keys again.
func TestKeysFromTheOutboxAreErasedInACluster(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	start := func(name string) phoneNode {
		flags := append(testkit.PostgresFlags(db), "--namespace", personalNamespaces, "--postgres.outbox", "--cluster.registry", "store", "--node", name)
		return phoneNode{Node: testkit.StartNode(t, deviceFlags(testkit.PatientFlags(flags...)...)...)}
	}
	a, b := start("a"), start("b")
	a.awaitIndex()
	for _, n := range []phoneNode{a, b} {
		db.Exec(fmt.Sprintf(`SELECT %q.push('inbox:' || i || '#ada', '1') FROM generate_series(1, 20) i`, db.Schema))
		testkit.Eventually(t, "the rows are pushed", func() bool { return len(n.existingKeys("*#ada")) == 20 })
		n.eraseAndExpectKeys()
	}
}
