package apps

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	cameOnline  = "user.online"
	cameAndWent = "user.online user.offline"
)

func TestEventsOfUsersAndKeys(t *testing.T) {
	t.Parallel()
	r := startWebhookReceiver(t)
	config := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, config, []byte("[[namespace]]\nprefix = \"room:\"\nkey_events = true\n"))
	n := testkit.StartNode(t, append(r.flags("100ms"), "--config", config)...)

	const odd = "a/b \"c\"\nd"
	closeFirst, closeSecond := connectForEvents(t, n, "ann", "room:1", "news"), connectForEvents(t, n, "ann")
	closeFirst()
	r.await("key.occupied key.vacated", "room:1")
	connectForEvents(t, n, odd)()
	r.await(cameAndWent, odd)
	r.await(cameOnline, "ann")
	closeSecond()
	r.await(cameAndWent, "ann")
	connectForEvents(t, n, "ann")
	r.await(cameAndWent+" "+cameOnline, "ann")
	r.await("", "news")
}

func TestEventsKeyIsOnlyForNodesAndBackends(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--events", "--jwt.hmac-secret", testkit.JWTSecret, "--legacy-history", "open",
		"--max-stored-per-key", "1", "--rules", "=subscribe:everybody publish:everybody history:everybody", "--rules-ignore-markers")
	ctx, admin := testkit.TimeoutContext(t), n.RedisClient(t)
	public := redis.NewClient(&redis.Options{Addr: n.Public[0]})
	defer public.Close()
	everything := public.PSubscribe(ctx, "*")
	defer everything.Close()
	_, patternErr := everything.Receive(ctx)
	stream := testkit.OpenStream(t, n.Admin[0], "/v1/sub/"+eventsKey+"?after=0")
	client := testkit.ConnectRawCentrifuge(t, n, testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour))
	if got := string(stream.Next().Msg); !strings.Contains(got, "user.online") {
		t.Errorf("the admin listener streams %s, want the event user.online", got)
	}
	connectForEvents(t, n, "ann")
	stream.Next()

	for _, push := range [][2]string{
		{"/v1/push/" + eventsKey, "{}"},
		{"/v1/push/" + eventsKey + "?expire=0", "{}"},
		{"/1/admin/push/private?expire=60&key=" + eventsKey, "{}"},
		{"/1/admin/push/mprivate?expire=60", `{"m":"{}","k":"` + eventsKey + `"}`},
	} {
		if got := testkit.DoHTTP(t, "POST", n.AdminURL(push[0]), push[1]); strings.HasPrefix(push[0], "/v1/") && !strings.Contains(got.Body, "only nodes") {
			t.Errorf("POST %s: %d %s, want a refusal", push[0], got.Status, got.Body)
		}
	}
	for _, command := range [][]any{{"XADD", eventsKey, "*", "msg", "{}"}, {"PUBLISH", eventsKey, "{}"}} {
		if err := admin.Do(ctx, command...).Err(); err == nil || !strings.Contains(err.Error(), "only nodes") {
			t.Errorf("%v: %v, want a refusal", command, err)
		}
	}
	if got := client.AllowedCommands(eventsKey, testkit.SignCentrifuge(t, testkit.JWTSecret, eventsKey, time.Hour)); got != "" {
		t.Errorf("a client with a token for the key may use %q", got)
	}
	if got := testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?k="+eventsKey+"&m=0"), ""); strings.Contains(got.Body, "user.online") {
		t.Errorf("/1/msg/get returns %s", got.Body)
	}
	if got := n.RequestHeaders("GET", "/v1/sub/"+eventsKey); got.StatusCode != http.StatusForbidden && got.StatusCode != http.StatusUnauthorized {
		t.Errorf("a public stream has the status %d", got.StatusCode)
	}
	if got, err := public.XRange(ctx, eventsKey, "-", "+").Result(); err == nil {
		t.Errorf("XRANGE on the public listener returns %v", got)
	}
	if patternErr == nil { // The node may also refuse the pattern.
		n.Push("other", "1", "")
		if got, err := everything.ReceiveMessage(ctx); err != nil || got.Channel != "other" {
			t.Errorf("PSUBSCRIBE * on the public listener gets %v, %v", got, err)
		}
	}

	// The key has both events in spite of max_stored_per_key, and none of the refused pushes.
	if err := admin.XGroupCreate(ctx, eventsKey, "backend", "0").Err(); err != nil {
		t.Fatal(err)
	}
	got, err := admin.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "backend", Consumer: "c", Streams: []string{eventsKey, ">"}}).Result()
	if err != nil || len(got[0].Messages) != 2 {
		t.Errorf("XREADGROUP returns %v, %v, want two events", got, err)
	}
}

func TestEventsStayClosedToClientsWhenEventsAreTurnedOff(t *testing.T) {
	t.Parallel()
	open := []string{"--jwt.hmac-secret", testkit.JWTSecret, "--legacy-history", "open", "--rules", "=subscribe:everybody publish:everybody history:everybody", "--rules-ignore-markers"}
	n := testkit.StartNode(t, append(open, "--events")...)
	connectForEvents(t, n, "ann")
	awaitStoredEvents(t, n, cameOnline)
	n = n.Restart(open...)

	if got := n.RequestHeaders("GET", "/v1/sub/"+eventsKey+"?after=0"); got.StatusCode != http.StatusForbidden && got.StatusCode != http.StatusUnauthorized {
		t.Errorf("a public stream has the status %d", got.StatusCode)
	}
	if got := testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?k="+eventsKey+"&m=0"), ""); strings.Contains(got.Body, cameOnline) {
		t.Errorf("/1/msg/get returns %s", got.Body)
	}
	client := testkit.ConnectRawCentrifuge(t, n, testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour))
	if got := client.AllowedCommands(eventsKey, testkit.SignCentrifuge(t, testkit.JWTSecret, eventsKey, time.Hour)); got != "" {
		t.Errorf("a client with a token for the key may use %q", got)
	}
	public := redis.NewClient(&redis.Options{Addr: n.Public[0]})
	defer public.Close()
	if got, err := public.XRange(testkit.TimeoutContext(t), eventsKey, "-", "+").Result(); err == nil {
		t.Errorf("XRANGE on the public listener returns %v", got)
	}
	n.Push(eventsKey, "1", "") // Backends may still use the key.
}

func TestEventsSurviveBackendOutageAndRestarts(t *testing.T) {
	t.Parallel()
	testkit.NodeJSCommand(t, "verify-webhooks.js") // The test is too slow for the quick run, too.
	r := startWebhookReceiver(t)
	r.answerWith(http.StatusServiceUnavailable)
	n := testkit.StartNode(t, r.flags("100ms")...)
	connectForEvents(t, n, "stays")
	connectForEvents(t, n, "killed")
	testkit.Eventually(t, "two events are stored", func() bool { return n.MetricValue("gopush_events_total") == 2 })
	n.ExpectProblems("webhook_fails")

	n = n.Restart(r.flags("3s")...)
	connectForEvents(t, n, "stays")
	connectForEvents(t, n, "drained")
	r.answerWith(http.StatusNoContent)
	r.await(cameAndWent, "killed")
	r.await(cameOnline, "stays", "drained")
	n.ExpectProblems()

	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	n = testkit.StartNodeIn(t, n.Dir, r.flags("3s")...)
	connectForEvents(t, n, "stays")() // This is a page reload.
	connectForEvents(t, n, "stays")
	r.await(cameAndWent, "drained")
	r.await(cameOnline, "stays")
	expectSigned(t, webhookSecret, true, r.allRequests()...)
}

func TestWebhookSecretIsRotatedByReload(t *testing.T) {
	t.Parallel()
	testkit.NodeJSCommand(t, "verify-webhooks.js")
	r, dir := startWebhookReceiver(t), t.TempDir()
	current, old := filepath.Join(dir, "secret"), filepath.Join(dir, "old")
	testkit.WriteFile(t, current, []byte(webhookSecret+"\n"))
	testkit.WriteFile(t, old, nil)
	n := testkit.StartNode(t, "--webhook.url", r.url, "--webhook.secret-file", current, "--webhook.old-secret-file", old, "--jwt.hmac-secret", testkit.JWTSecret)
	r.answerWith(http.StatusGone)
	connectForEvents(t, n, "Zoë")
	n.ExpectProblems("webhook_fails")

	testkit.WriteFile(t, current, []byte(newWebhookSecret))
	testkit.WriteFile(t, old, []byte(webhookSecret))
	r.answerWith(http.StatusNoContent)
	n.Reload("reloaded")
	r.await(cameOnline, "Zoë")
	requests := r.allRequests()
	if len(requests) != 2 || requests[0].Headers["webhook-id"] != requests[1].Headers["webhook-id"] {
		t.Fatalf("the requests are %v, want two with the same ID", requests)
	}
	expectSigned(t, webhookSecret, true, requests...)
	expectSigned(t, newWebhookSecret, false, requests[0])
	expectSigned(t, newWebhookSecret, true, requests[1])
	if log := n.Stderr.String(); strings.Contains(log, webhookSecret) || strings.Contains(log, newWebhookSecret) {
		t.Errorf("the log has a secret:\n%s", log)
	}
}

// expectSigned checks whether the npm package standardwebhooks accepts the requests.
func expectSigned(t *testing.T, secret string, want bool, requests ...webhookRequest) {
	t.Helper()
	testenv.File(t, "standardwebhooks", "../clients/node/node_modules/standardwebhooks")
	input, err := json.Marshal(map[string]any{"secret": secret, "requests": requests})
	if err != nil {
		t.Fatal(err)
	}
	words := testkit.NodeJSCommand(t, "verify-webhooks.js")
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin = bytes.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil || (string(out) == strings.Repeat("valid\n", len(requests))) != want {
		t.Errorf("standardwebhooks says %q, %v; want valid: %v", out, err, want)
	}
}

// startEventsCluster returns the member that owns the key of the events, and the two others.
func startEventsCluster(t *testing.T, r *webhookReceiver, cfg testkit.ClusterConfig) (leader *testkit.Member, others []*testkit.Member) {
	cfg.Flags = r.flags("3s")
	cfg.HasFaults = true
	c := testkit.NewCluster(t, cfg)
	i := slices.IndexFunc(c.Members, func(m *testkit.Member) bool { return m.Name == testkit.RingOf(c.Members).Owner(eventsKey) })
	return c.Members[i], slices.Delete(slices.Clone(c.Members), i, i+1)
}

func TestEventsSurviveDeathOfTheSender(t *testing.T) {
	testkit.ForEachSharedStore(t, testEventsSurviveDeathOfTheSender)
}

func testEventsSurviveDeathOfTheSender(t *testing.T, cfg testkit.ClusterConfig) {
	r := startWebhookReceiver(t)
	leader, others := startEventsCluster(t, r, cfg)
	if got := testkit.DoHTTP(t, "POST", others[0].AdminURL("/v1/push/"+eventsKey), "{}"); !strings.Contains(got.Body, "only nodes") {
		t.Errorf("a forwarded push: %d %s, want a refusal", got.Status, got.Body)
	}
	var lost []string
	for i := range 20 {
		lost = append(lost, fmt.Sprint("lost", i))
		connectForEvents(t, leader.Node, lost[i])
	}
	connectForEvents(t, leader.Node, "returns")
	connectForEvents(t, leader.Node, "two tabs")
	connectForEvents(t, others[0].Node, "two tabs")
	reload := connectForEvents(t, others[0].Node, "reloads")
	r.await(cameOnline, append(lost, "returns", "two tabs", "reloads")...)
	reload()
	connectForEvents(t, others[1].Node, "reloads")

	leader.Kill()
	connectForEvents(t, others[1].Node, "returns")
	connectForEvents(t, others[0].Node, "visitor")()
	r.await(cameAndWent, append(lost, "visitor")...)
	r.await(cameOnline, "returns", "two tabs", "reloads")
}

func TestEventsSurviveStoreOutageAndDrain(t *testing.T) {
	t.Parallel()
	r := startWebhookReceiver(t)
	leader, others := startEventsCluster(t, r, testkit.ClusterConfig{})
	leave := connectForEvents(t, others[0].Node, "leaves")
	connectForEvents(t, leader.Node, "returns")
	connectForEvents(t, leader.Node, "drained")
	r.await(cameOnline, "leaves", "returns", "drained")

	leader.Cluster.Store.Kill()
	leave()
	connectForEvents(t, others[1].Node, "visitor")()
	testkit.Eventually(t, "the outage is noticed", func() bool { return others[1].MetricValue("gopush_events_delayed") == 1 })
	leader.Cluster.Store.MustRestart()
	r.await(cameAndWent, "leaves", "visitor")

	leader.DrainAndWait()
	connectForEvents(t, others[0].Node, "returns")
	r.await(cameAndWent, "drained")
	r.await(cameOnline, "returns")
}
