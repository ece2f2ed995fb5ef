package apps

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func acknowledgeForWebPush(n *testkit.Node, key, token, id string) {
	n.T.Helper()
	testkit.ParseJSON[any](n.T, testkit.DoHTTP(n.T, "POST", n.PublicURL("/v1/ack/"+key+"?device=phone&id="+id+"&token="+token), ""))
}

func TestWebPushIsDecryptedByAnotherLibrary(t *testing.T) {
	t.Parallel()
	decrypt := needWebPushLibrary(t)
	private, public, code := testkit.RunCommand(t, "", "webpush-key")
	s, file := testkit.StartPushService(t, nil), filepath.Join(t.TempDir(), "vapid.key")
	testkit.WriteFile(t, file, []byte(private))
	n := testkit.StartNode(t, webPushFlags(s, "--webpush.private-key-file", file)...)
	key := getWebPushKey(n)
	if code != 0 || len(key) != 87 || !strings.Contains(public, key) {
		t.Fatalf("the node has the key %q, but gopush webpush-key has printed %q", key, public)
	}
	b := subscribeWebPush(n, s, signUserJWT(t, "ann"), "k", "large")
	id := pushAndWake(n, "k", `{"text": "Grüße"}`)
	first, encode := b.Await(1)[0], base64.StdEncoding.EncodeToString
	args := append(decrypt[1:], encode(b.PrivateKey.Bytes()), encode(b.AuthSecret), encode(first.Body))
	if got, want := testkit.RunToEnd(t, exec.Command(decrypt[0], args...)), fmt.Sprintf(`{"key":"k","id":%q,"msg":{"text":"Grüße"}}`, id); got != want {
		t.Errorf("http_ece decrypts %s, want %s", got, want)
	}
	if ttl, _ := strconv.Atoi(first.Header.Get("TTL")); ttl < 1 || ttl > 3600 || first.Header.Get("Urgency") != "high" || first.PublicKey != key {
		t.Errorf("the headers are %v, want the TTL of the message, a high urgency and the key %s", first.Header, key)
	}

	pushAndWake(n, "k", "2")
	second := b.Await(2)[1]
	id = pushAndWake(n, "large", strings.Repeat("x", 5000))
	third := b.Await(3)[2]
	if want := fmt.Sprintf(`{"key":"large","id":%q}`, id); third.Text != want {
		t.Errorf("the notification of a large message is %.100s, want %s", third.Text, want)
	}
	if topic := first.Header.Get("Topic"); topic == "" || second.Header.Get("Topic") != topic || third.Header.Get("Topic") == topic {
		t.Errorf("the topics are %q, %q and %q, want one for each key", topic, second.Header.Get("Topic"), third.Header.Get("Topic"))
	}
	if first.Header.Get("Authorization") != third.Header.Get("Authorization") {
		t.Error("the VAPID token is not reused")
	}
}

func TestWebPushActsOnTheAnswer(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := testkit.StartPushService(t, nil)
	n := testkit.StartNode(t, webPushFlags(s)...)
	ann := signUserJWT(t, "ann")
	gone, refused, limited := subscribeWebPush(n, s, ann, "k", "other"), subscribeWebPush(n, s, ann, "k"), subscribeWebPush(n, s, ann, "k")
	s.RespondWith(func(w http.ResponseWriter, r *http.Request) {
		switch endpoint := "https://" + s.Host + r.URL.Path; {
		case endpoint == gone.Endpoint:
			w.WriteHeader(http.StatusGone)
		case endpoint == refused.Endpoint:
			w.WriteHeader(http.StatusForbidden)
		case len(limited.Requests()) == 1:
			w.Header().Set("Retry-After", "3")
			w.WriteHeader(http.StatusTooManyRequests)
		default:
			w.WriteHeader(http.StatusCreated)
		}
	})
	id := pushAndWake(n, "k", "1")
	if got := limited.Await(2); got[1].Time.Sub(got[0].Time) < 3*time.Second {
		t.Errorf("the request is repeated after %v, in spite of Retry-After", got[1].Time.Sub(got[0].Time))
	}
	awaitWebPushUsers(n, "k", "ann", "ann")
	awaitWebPushUsers(n, "other")
	for _, outcome := range []string{"accepted", "gone", "refused", "failed"} {
		awaitWebPushMetric(n, webPushRequests(s, outcome), 1)
	}
	if got := s.RequestCount(); got != 4 {
		t.Errorf("the service has got %d requests, want 4", got)
	}
	testkit.Eventually(t, "gopush why has the three answers", func() bool {
		events := fmt.Sprint(n.Why("k", id).Events)
		return strings.Contains(events, "status 410") && strings.Contains(events, "status 403") && strings.Contains(events, "status 201")
	})
}

func TestWebPushSurvivesOutageAndKill(t *testing.T) {
	t.Parallel()
	needWebPushLibrary(t)
	s := testkit.StartPushService(t, nil)
	s.RespondWithStatus(http.StatusServiceUnavailable)
	flags := webPushFlags(s, "--namespace", `[{"prefix":"","subscribe":"users"},{"prefix":"token","subscribe":"token"}]`)
	n := testkit.StartNode(t, flags...)
	bob, token := signUserJWT(t, "bob"), n.RegisterToken("token", "")
	waiting, newest := subscribeWebPush(n, s, signUserJWT(t, "ann"), "k"), subscribeWebPush(n, s, signUserJWT(t, "ann"), "twice")
	acknowledged, deleted, ofToken := subscribeWebPush(n, s, bob, "k"), subscribeWebPush(n, s, bob, "deleted"), subscribeWebPush(n, s, token, "token")
	id, tokenID := pushAndWake(n, "k", "1"), pushAndWake(n, "token", "1")
	pushAndWake(n, "deleted", "1")
	pushAndWake(n, "twice", "1")
	browsers := []*testkit.PushBrowser{waiting, newest, acknowledged, deleted, ofToken}
	for _, b := range browsers {
		b.Await(1)
	}
	n.ExpectProblems("webpush_fails")
	acknowledgeForWebPush(n, "k", bob, id)
	acknowledgeForWebPush(n, "token", token, tokenID)
	n.DeleteMessages("deleted")
	pushAndWake(n, "twice", "2")
	awaitWebPushMetric(n, webPushDropped("acknowledged"), 3)
	awaitWebPushMetric(n, webPushDropped("replaced"), 1)

	key := getWebPushKey(n)
	n.Kill()
	s.RespondWith(nil)
	var before []int
	for _, b := range browsers {
		before = append(before, len(b.Requests()))
	}
	n = testkit.StartNodeIn(t, n.Dir, flags...)
	awaitWebPushMetric(n, webPushRequests(s, "accepted"), 2)
	if got := waiting.Await(before[0] + 1)[before[0]]; got.ID != id || got.PublicKey != key {
		t.Errorf("after the restart, the browser gets %s with the key %s, want the message %s and the key %s", got.Text, got.PublicKey, id, key)
	}
	if got := newest.Await(before[1] + 1)[before[1]]; string(got.Msg) != "2" {
		t.Errorf("the browser gets %s, want the newer message", got.Text)
	}
	for i, b := range browsers[2:] {
		if got := b.Requests()[before[2+i]:]; len(got) > 0 {
			t.Errorf("a notification that is no longer needed is sent: %s", got[0].Text)
		}
	}
	n.ExpectProblems()
}

func TestWebPushServiceThatHangsDelaysNothingElse(t *testing.T) {
	t.Parallel()
	needWebPushLibrary(t)
	ca, webhook := testkit.NewAuthority(t, "push services"), startWebhookReceiver(t)
	slow, fast := testkit.StartPushService(t, ca), testkit.StartPushService(t, ca)
	release := make(chan struct{})
	slow.RespondWith(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-release:
		case <-r.Context().Done():
		}
	})
	n := testkit.StartNode(t, append(webPushFlags(slow, "--webpush.services", fast.Host), webhook.flags("1s")...)...)
	const users, maxActive = 600, 128 // The users fill more than a page of the store.
	for i := range users {
		subscribeWebPush(n, slow, signUserJWT(t, strconv.Itoa(i)), "room")
	}
	pushAndWake(n, "room", "1")
	testkit.Eventually(t, "all workers wait for the slow service", func() bool { return slow.RequestCount() >= maxActive })

	b := subscribeWebPush(n, fast, signUserJWT(t, "ann"), "k")
	pushAndWake(n, "k", "1")
	b.Await(1)
	webhook.await("message.unacknowledged", "k")
	if got, lag := slow.RequestCount(), n.MetricValue("gopush_webpush_lag_seconds"); got != maxActive || lag == 0 {
		t.Errorf("the slow service has got %d requests and the lag is %v, want %d and a lag", got, lag, maxActive)
	}
	close(release)
	// On a busy machine, the encryption for all users can take longer than one wait may last.
	const step = users / 12
	for accepted := step; accepted <= users; accepted += step {
		awaitWebPushMetric(n, webPushRequests(slow, "accepted"), float64(accepted))
	}
	if got := slow.RequestCount(); got != users {
		t.Errorf("the slow service has got %d requests, want %d", got, users)
	}
}

func TestWebPushIsPartOfBackupAndChecksServicesAgain(t *testing.T) {
	t.Parallel()
	needWebPushLibrary(t)
	ca := testkit.NewAuthority(t, "push services")
	s, removed := testkit.StartPushService(t, ca), testkit.StartPushService(t, ca)
	s.RespondWithStatus(http.StatusBadGateway)
	n := testkit.StartNode(t, webPushFlags(s, "--webpush.services", removed.Host)...)
	ann, key := signUserJWT(t, "ann"), getWebPushKey(n)
	b := subscribeWebPush(n, s, ann, "waiting", "k")
	subscribeWebPush(n, removed, ann, "k")
	pushAndWake(n, "waiting", "1")
	b.Await(1)
	dir := t.TempDir()
	file := filepath.Join(dir, "backup")
	testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "backup", file, "--admin", n.Admin[0]))
	n.Kill()
	testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "restore", file, "--data", filepath.Join(dir, "data")))

	s.RespondWith(nil)
	n = testkit.StartNodeIn(t, dir, webPushFlags(s)...)
	awaitWebPushMetric(n, webPushRequests(s, "accepted"), 1)
	before, id := len(b.Requests()), pushAndWake(n, "k", "2")
	if got := b.Await(before + 1)[before]; got.ID != id || got.PublicKey != key {
		t.Errorf("the restored node sends %s with the key %s, want the message %s and the key %s", got.Text, got.PublicKey, id, key)
	}
	awaitWebPushMetric(n, webPushDropped("service"), 1)
	if got := removed.RequestCount(); got != 0 {
		t.Errorf("a service that is no longer listed has got %d requests", got)
	}
}

func TestWebPushOfClusterWithKilledSender(t *testing.T) {
	testkit.ForEachSharedStore(t, testWebPushOfClusterWithKilledSender)
}

func testWebPushOfClusterWithKilledSender(t *testing.T, cfg testkit.ClusterConfig) {
	s := testkit.StartPushService(t, nil)
	s.RespondWith(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	cfg.Flags = webPushFlags(s)
	cfg.HasFaults = true
	c := testkit.NewCluster(t, cfg)
	at := slices.IndexFunc(c.Members, func(m *testkit.Member) bool { return m.Name == testkit.RingOf(c.Members).Owner(eventsKey) })
	sender, others := c.Members[at], slices.Delete(slices.Clone(c.Members), at, at+1)
	key := getWebPushKey(sender.Node)
	for _, m := range others {
		if got := getWebPushKey(m.Node); got != key {
			t.Errorf("%s has the key %s, want %s", m.Name, got, key)
		}
	}
	ann, bob := subscribeWebPush(others[0].Node, s, signUserJWT(t, "ann"), "k"), subscribeWebPush(others[0].Node, s, signUserJWT(t, "bob"), "k")
	id := pushAndWake(others[1].Node, "k", "1")
	ann.Await(1)
	bob.Await(1)
	if _, err := newUserPublisher(others[1].Node).RevokeUser(t.Context(), "bob"); err != nil {
		t.Fatal(err)
	}
	awaitWebPushUsers(sender.Node, "k", "ann")

	s.RespondWith(nil)
	sender.Kill()
	if got := ann.Await(2)[1]; got.ID != id || got.PublicKey != key {
		t.Errorf("the next sender sends %s with the key %s, want the message %s and the key %s", got.Text, got.PublicKey, id, key)
	}
	testkit.Eventually(t, "the notification of the revoked user is dropped", func() bool {
		series := "gopush_webpush_" + webPushDropped("unsubscribed")
		return others[0].MetricValue(series)+others[1].MetricValue(series) > 0
	})
	if got := len(bob.Requests()); got != 1 {
		t.Errorf("the revoked user has got %d requests, want only the first", got)
	}
}
