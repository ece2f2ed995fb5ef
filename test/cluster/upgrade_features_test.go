package cluster

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// A cluster of the latest release has schedules, replacements, a mute and phones. It is upgraded,
// returns to the release, and is upgraded again, while clients are connected and backends push.
func TestFeaturesOfTheReleaseSurviveRollingUpgrades(t *testing.T) {
	released := server.Released(t)
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		c := newUpgradedCluster(t, cfg)
		load := c.startWithLoad(released, c.phones.Flags()...)
		c.createVersions()
		c.createPhonesAndMute()
		c.createSchedules()

		c.upgrade()
		c.expectPayloads("versions", "3", "4")
		c.phones.Recover(phoneOf("cat"))
		c.checkPhonesAndMuteAfterUpgrade()

		c.restartAll(released, c.phones.Flags()...)
		c.checkVersionsOnRelease()
		c.expectWakeUp("room1", "ann")
		c.expectNotifications("ann", "room2", "room1")

		c.upgrade()
		load.end()
		load.checkMessages()
		c.checkVersionsAfterUpgrade()
		c.checkSchedulesAfterUpgrade()
		c.expectNotifications("bob")
	})
}

// upgradedCluster is a cluster that changes its version while it has data of many features.
type upgradedCluster struct {
	*testkit.Cluster
	phones *testkit.PhoneServices

	editedID      string    // the first ID of the message that is edited
	scheduleStart time.Time // the scheduled payload N is due N seconds after this time
}

func newUpgradedCluster(t *testing.T, cfg testkit.ClusterConfig) *upgradedCluster {
	if cfg.Postgres != nil {
		testenv.Repetition(t)
	}
	cfg.Registry, cfg.Idle, cfg.Flags = storeRegistry, true, []string{"--events"}
	phones := testkit.StartPhoneServices(t)
	return &upgradedCluster{Cluster: testkit.NewCluster(t, cfg), phones: phones}
}

// startWithLoad starts all nodes with the given binary and flags, and then clients and backends.
func (c *upgradedCluster) startWithLoad(binary string, flags ...string) *rollingLoad {
	for _, m := range c.Members {
		m.Binary, m.Flags = binary, flags
	}
	c.StartAll()
	load := &rollingLoad{t: c.T, c: c.Cluster, pushed: make([][]int, 2)}
	load.connect(6)
	load.beginPushing()
	return load
}

// restartAll restarts one node after another with the given binary and flags.
func (c *upgradedCluster) restartAll(binary string, flags ...string) {
	c.T.Helper()
	for _, m := range c.Members {
		if err := m.Stop(); err != nil {
			c.T.Errorf("%s ended with %v\n%s", m.Name, err, m.Stderr)
		}
		m.Binary, m.Flags = binary, flags
		m.Start()
		c.AwaitRing(c.Members...)
	}
}

// upgrade installs the current version.
func (c *upgradedCluster) upgrade() {
	c.T.Helper()
	c.restartAll(testkit.BinaryPath(), c.phones.Flags()...)
}

func (c *upgradedCluster) node() *testkit.Node { return c.Members[0].Node }

// call sends a backend's request, which must succeed.
func (c *upgradedCluster) call(method, path, body string) testkit.Response {
	c.T.Helper()
	got := testkit.DoHTTP(c.T, method, c.node().AdminURL(path), body)
	if got.Status != http.StatusOK || strings.Contains(got.Body, `"error"`) {
		c.T.Fatalf("%s %s: %d %.500s, want success", method, path, got.Status, got.Body)
	}
	return got
}

func (c *upgradedCluster) payloads(key string) (all []string) {
	c.T.Helper()
	for _, m := range c.node().StoredMessages(key) {
		all = append(all, m.Payload)
	}
	return all
}

func (c *upgradedCluster) expectPayloads(key string, want ...string) {
	c.T.Helper()
	if got := c.payloads(key); !slices.Equal(got, want) {
		c.T.Fatalf("%s has the messages %q, want %q", key, got, want)
	}
}

func (c *upgradedCluster) createVersions() {
	c.editedID = c.node().PushID("versions", "1", "")
	c.node().Push("versions", "2", "?replace=a")
	c.node().Push("versions", "3", "?replace=a")
	c.node().Push("versions", "4", "?edit="+c.editedID)
}

func (c *upgradedCluster) checkVersionsOnRelease() {
	c.node().Push("versions", "5", "")
	c.expectPayloads("versions", "3", "4", "5")
}

func (c *upgradedCluster) checkVersionsAfterUpgrade() {
	n := c.node()
	n.Push("versions", "6", "?replace=a")
	n.Push("versions", "7", "?edit="+c.editedID)
	c.expectPayloads("versions", "5", "6", "7")
	stored := n.StoredMessages("versions")
	testkit.ExpectResumed(c.T, n.Subscribe("versions", "", "1", "0"), 0, stored[0].ID, stored[1].ID, stored[2].ID)
}

// scheduledPerKey is the number of seconds in which a push to each key becomes due. The pushes
// outlast the test, so some are due in each of its phases, however slow the machine is.
const scheduledPerKey = 300

// createSchedules schedules pushes to a key of each node. Some have further options.
func (c *upgradedCluster) createSchedules() {
	c.scheduleStart = time.Now()
	for _, key := range c.KeysOfAll(c.Members...) {
		var pushes []string
		for i := range scheduledPerKey {
			at := c.scheduleStart.Add(time.Duration(i) * time.Second).Format(time.RFC3339Nano)
			option := []string{"", fmt.Sprintf(`,"replace":"r%d"`, i), `,"phone":{"expo":{}}`}[i%3]
			pushes = append(pushes, fmt.Sprintf(`{"key":%q,"payload":%d,"at":%q%s}`, key, i, at, option))
		}
		c.call("POST", "/v1/push", `{"messages":[`+strings.Join(pushes, ",")+`]}`)
	}
}

// checkSchedulesAfterUpgrade checks that each due push is stored once, and that all others still
// wait.
func (c *upgradedCluster) checkSchedulesAfterUpgrade() {
	due := testkit.NumberRange(0, min(int(time.Since(c.scheduleStart).Seconds()), scheduledPerKey-1))
	for _, key := range c.KeysOfAll(c.Members...) {
		var got []string
		if !testkit.PollFor(c.retryTimeout(), func() bool {
			got = c.payloads(key)
			return !slices.ContainsFunc(due, func(payload string) bool { return !slices.Contains(got, payload) })
		}) {
			c.T.Fatalf("%s has the messages %q, want at least %q", key, got, due)
		}
		response := c.call("DELETE", "/v1/keys/"+key+"/scheduled?reason=test", "")
		want := scheduledPerKey - testkit.ParseJSON[struct{ Cancelled int }](c.T, response).Cancelled
		testkit.Poll(func() bool { got = c.payloads(key); return len(got) >= want })
		if len(got) != want || len(slices.Compact(slices.Sorted(slices.Values(got)))) != want {
			c.T.Errorf("%s has the messages %q, want %d different ones", key, got, want)
		}
	}
}

// retryTimeout limits the wait for a node's next attempt. The pauses between attempts double, so
// they grow with the time that the test has taken.
func (c *upgradedCluster) retryTimeout() time.Duration {
	return 3*testkit.WaitTimeout + time.Since(c.scheduleStart)
}

func phoneOf(user string) string { return testkit.PhoneToken("expo", user) }

// createPhonesAndMute gives phones to three users. Ann and Bob share two rooms, which Bob mutes.
// Cat gets a notification that stays in the queue, because the service fails.
func (c *upgradedCluster) createPhonesAndMute() {
	for _, user := range []string{"ann", "bob", "cat"} {
		c.call("POST", "/v1/users/"+user+"/phones", fmt.Sprintf(`{"app":"expo","token":%q}`, phoneOf(user)))
	}
	for _, key := range []string{"room1", "room2"} {
		c.call("POST", "/v1/keys/"+key+"/receipts?user=ann", "")
		c.call("POST", "/v1/keys/"+key+"/receipts?user=bob", "")
		c.call("POST", "/v1/keys/"+key+"/inbox?user=bob", `{"mute":true}`)
	}
	c.call("POST", "/v1/keys/orders/receipts?user=cat", "")
	c.phones.Fail(phoneOf("cat"), http.StatusServiceUnavailable, "Unavailable")
	c.expectWakeUp("orders", "cat")
	c.phones.Await(c.T, phoneOf("cat"), 1)
}

func (c *upgradedCluster) checkPhonesAndMuteAfterUpgrade() {
	c.expectWakeUp("room2", "ann")
	c.expectNotifications("cat", "orders")
	c.expectNotifications("ann", "room2")
	c.expectNotifications("bob")
}

// expectWakeUp pushes a message whose text is its key, and waits for the event that wakes the
// users.
func (c *upgradedCluster) expectWakeUp(key string, users ...string) {
	c.T.Helper()
	c.node().Push(key, fmt.Sprintf(`{"text":%q}`, key), "?expire=3600&wake_after=1")
	want := `"users":["` + strings.Join(users, `","`) + `"]`
	matches := func(event string) bool {
		return strings.Contains(event, `"key":"`+key+`"`) && strings.Contains(event, want)
	}
	if !testkit.Poll(func() bool { return slices.ContainsFunc(c.payloads(events.Key), matches) }) {
		c.T.Fatalf("the events are %s, want one for %s with %s", c.payloads(events.Key), key, want)
	}
}

// expectNotifications waits until the user's phone has got exactly the given texts. It ignores
// repetitions, which a change of the leader may cause.
func (c *upgradedCluster) expectNotifications(user string, want ...string) {
	c.T.Helper()
	var got []string
	if !testkit.PollFor(c.retryTimeout(), func() bool {
		for _, sent := range c.phones.For(phoneOf(user)) {
			if sent.IsAccepted && !slices.Contains(got, sent.Body) {
				got = append(got, sent.Body)
			}
		}
		return slices.Equal(got, want)
	}) {
		c.T.Errorf("the phone of %s has got %q, want %q", user, got, want)
	}
}
