package apps

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/redis/go-redis/v9"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// wakeNamespace gives the keys that begin with "chat:" a deadline of one second.
const wakeNamespace = `{"prefix":"chat:","wake_after":"1s"}`

type wakeEvent struct {
	ID, Type, Key, Message, Last string
	Priority                     string
	Users                        []string
	Msg                          json.RawMessage
}

// wakeEvents returns the distinct events message.unacknowledged that r was sent, by key.
func (r *webhookReceiver) wakeEvents() map[string][]wakeEvent {
	byKey := map[string][]wakeEvent{}
	for _, request := range r.allRequests() {
		var batch struct{ Events []wakeEvent }
		if err := json.Unmarshal([]byte(request.Body), &batch); err != nil {
			r.t.Fatal(err)
		}
		for _, e := range batch.Events {
			if e.Type == "message.unacknowledged" && !slices.ContainsFunc(byKey[e.Key], func(seen wakeEvent) bool { return seen.ID == e.ID }) {
				byKey[e.Key] = append(byKey[e.Key], e)
			}
		}
	}
	return byKey
}

func (r *webhookReceiver) awaitWakeUps(keys ...string) {
	r.t.Helper()
	r.await("message.unacknowledged", keys...)
}

func pushForWake(n *testkit.Node, key, query string) (id string) {
	n.T.Helper()
	got := testkit.DoHTTP(n.T, "POST", n.AdminURL("/v1/push/"+key+query), `{"text":"hi"}`)
	if got.Status != http.StatusOK {
		n.T.Fatalf("push to %s%s: %d %s", key, query, got.Status, got.Body)
	}
	return testkit.ParseJSON[struct{ ID string }](n.T, got).ID
}

func acknowledgeForWake(n *testkit.Node, key, user, device, id string) {
	n.T.Helper()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": user, "channels": []string{key}}).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		n.T.Fatal(err)
	}
	got := testkit.DoHTTP(n.T, "POST", n.PublicURL("/v1/ack/"+key+"?device="+device+"&id="+id+"&token="+token), "")
	if got.Status != http.StatusOK {
		n.T.Fatalf("acknowledge %s in %s as %s: %d %s", id, key, user, got.Status, got.Body)
	}
}

func TestWakeAfterOnEveryWayToPush(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "postgres"}, testWakeAfterOnEveryWayToPush)
}

func testWakeAfterOnEveryWayToPush(t *testing.T, store []string) {
	r := startWebhookReceiver(t)
	n := testkit.StartNode(t, slices.Concat(r.flags("5s"), store, []string{"--namespace", wakeNamespace})...)
	n.Push("chat:off", "1", "?wake_after=0")
	n.Push("chat:unstored", "1", "?expire=0")
	n.Push("plain", "1", "")

	id := pushForWake(n, "loop", "?wake_after=1&expire=600")
	testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/net-http?wake%5Fafter=1"), "1")
	testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push"), `{"messages":[{"keys":["batch1","batch2"],"payload":1,"wake_after":1}]}`)
	testkit.DoHTTP(t, "POST", n.AdminURL("/1/admin/push/private?expire=600&key=chat:legacy"), "1")
	expectAPI(n, "/publish", `{"channel":"chat:api","data":1}`, `200 {"result":…}`)
	ctx := testkit.TimeoutContext(t)
	if err := n.RedisClient(t).XAdd(ctx, &redis.XAddArgs{Stream: "chat:xadd", Values: []string{"a", "b"}}).Err(); err != nil {
		t.Fatal(err)
	}
	publisher, err := client.NewPublisher(client.PublisherConfig{Addr: n.AdminURL("")})
	if err == nil {
		_, err = publisher.Push(ctx, "go", []byte("\xff"), client.WakeAfter(time.Second))
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := testkit.RunCommand(t, "line\n", "push", "command", "--wake-after", "1s", "--addr", n.Admin[0]); code != 0 {
		t.Fatal(stderr)
	}

	r.awaitWakeUps("loop", "net-http", "batch1", "batch2", "chat:legacy", "chat:api", "chat:xadd", "go", "command")
	r.await("", "chat:off", "chat:unstored", "plain")
	if e := r.wakeEvents()["loop"][0]; e.Message != id || e.Last != id || e.Users == nil || len(e.Users) > 0 || string(e.Msg) != `{"text":"hi"}` {
		t.Errorf("the event is %+v, want the message %s and an empty list of users", e, id)
	}
}

func TestWakeAfterThatCannotWorkIsRefused(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for query, want := range map[string]string{
		"wake_after=5&expire=0":               "is not stored",
		"wake_after=5&expire=5":               "expires after 5s",
		"wake_after=2592001&expire=9999999":   "the limit is 30 days",
		"wake_after=5&expire=60":              "nothing to notify",
		"wake_after=soon":                     "a number of seconds",
		"wake_after=-1":                       "a number of seconds",
		"wake_after=":                         "a number of seconds",
		"wake_after=0&wake_after=0&expire=60": "wake_after",
	} {
		if got := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/a?"+query), "1"); got.Status != http.StatusBadRequest || !strings.Contains(got.Body, want) {
			t.Errorf("%s: %d %s, want 400 with %q", query, got.Status, got.Body, want)
		}
	}
	n.ExpectInfo("a", 0, 0)
}

func TestWakeSurvivesKillAndBackendOutage(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	r := startWebhookReceiver(t)
	r.answerWith(http.StatusServiceUnavailable)
	n := testkit.StartNode(t, r.flags("5s")...)
	pushForWake(n, "before", "?wake_after=1")
	testkit.Eventually(t, "the backend has refused the event", func() bool { return len(r.wakeEvents()) > 0 })
	pushForWake(n, "pending", "?wake_after=2")
	n.Restart(r.flags("5s")...)
	r.answerWith(http.StatusNoContent)
	r.awaitWakeUps("before", "pending")
	if got := r.wakeEvents()["before"]; len(got) != 1 {
		t.Errorf("the repeats have different IDs: %+v", got)
	}
}

// No node is the leader until the others have removed the dead one, and Redis is down meanwhile.
func TestWakeSurvivesDeathOfTheLeaderAndStoreOutage(t *testing.T) {
	t.Parallel()
	r := startWebhookReceiver(t)
	leader, others := startEventsCluster(t, r, testkit.ClusterConfig{})
	keys := leader.Cluster.KeysOfAll(leader.Cluster.Members...)
	want := map[string]string{}
	for _, key := range keys {
		first := pushForWake(others[0].Node, key, "")
		acknowledgeForWake(others[1].Node, key, "asleep", "phone", first)
		acknowledgeForWake(leader.Node, key, "awake", "phone", first)
	}
	// The deadline must not pass before the acknowledgement, even on a slow machine.
	for _, key := range keys {
		want[key] = pushForWake(others[0].Node, key, "?wake_after=8")
		acknowledgeForWake(others[1].Node, key, "awake", "laptop", want[key])
	}
	leader.Kill()
	leader.Cluster.Store.Kill()
	testkit.Eventually(t, "the outage is noticed", func() bool {
		return others[0].MetricValue("gopush_wake_failures_total")+others[1].MetricValue("gopush_wake_failures_total") > 0
	})
	leader.Cluster.Store.MustRestart()
	r.awaitWakeUps(keys...)
	for key, got := range r.wakeEvents() {
		if len(got) != 1 || got[0].Message != want[key] || fmt.Sprint(got[0].Users) != "[asleep]" {
			t.Errorf("%s has the events %+v, want one for %s and the user asleep", key, got, want[key])
		}
	}
}
