package access

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"gopush/client"
	"gopush/internal/testkit"
)

const (
	billingSecret = "9f86d081884c7d659a2feaa0c55ad015"
	billingLine   = "billing push read prefix=billing: prefix=inbox:billing# secret=" + billingSecret
)

// services is a node that has an API key with full access, and the lines of further API keys.
type services struct {
	*testkit.Node
	file string
}

func startServices(t *testing.T) services {
	t.Helper()
	s := services{file: filepath.Join(t.TempDir(), "api-keys")}
	testkit.WriteFile(t, s.file, []byte("ops:"+testkit.AdminSecret+"\n"+billingLine))
	const namespaces = `[{"prefix":"billing:","presence":"everybody"},{"prefix":"alerts:"},{"prefix":"inbox:","personal":true,"inbox":true}]`
	s.Node = testkit.StartNode(t, "--api-keys-on-loopback=auto", "--api-keys-file", s.file, "--public-api", "--public-console", "--namespace", namespaces)
	return s
}

// reload replaces the line of the billing service, and waits for a text in the log.
func (s services) reload(line, want string) {
	s.T.Helper()
	testkit.WriteFile(s.T, s.file, []byte("ops:"+testkit.AdminSecret+"\n"+line))
	s.Reload(want)
}

// send sends a request such as "POST /v1/push/k 1" with an API key.
func (s services) send(secret, request string, header ...string) testkit.Response {
	s.T.Helper()
	words := append(strings.SplitN(request, " ", 3), "")
	url := s.AdminURL(words[1])
	if strings.HasPrefix(words[1], "/backend/") || strings.HasPrefix(words[1], "/console/") {
		url = s.PublicURL(words[1])
	}
	return testkit.DoHTTP(s.T, words[0], url, words[2], append(header, "X-API-Key", secret, "Content-Type", "application/json")...)
}

func (s services) expectRefused(request string, header ...string) {
	s.T.Helper()
	if a := s.send(billingSecret, request, header...); a.Status != 403 || !strings.Contains(a.Body, "the API key billing ") {
		s.T.Errorf("%s: %d %s, want a refusal that names the API key", request, a.Status, a.Body)
	}
}

// requestsFor returns the requests that an API key may make for its own keys. The key must be safe
// in a URL. Event loops serve the simple pushes, and net/http the others.
func requestsFor(key string) (all []string) {
	for _, request := range []string{
		"POST /v1/push/K 1", "POST /v1/push/K?tag=a:b&replace=r 1", "POST /backend/v1/push/K 1",
		"POST /v1/push/K?delay=600&schedule=s 1", "DELETE /v1/keys/K/scheduled?name=s",
		`POST /v1/push {"messages":[{"key":"K","payload":1}]}`,
		`POST /backend/v1/push {"messages":[{"key":"billing:2","payload":1},{"keys":["billing:3","K"],"payload":1}]}`,
		`POST /v1/push {"messages":[{"key":"billing:2","payload":1},{"key":"K","payload":1,"delay":600}]}`,
		"PUT /v1/stream/K-stream", "POST /v1/stream/K-stream 1",
		"GET /v1/keys/K", "GET /backend/v1/keys/K", "GET /v1/keys/K/receipts", "GET /v1/keys/K/presence", "GET /v1/why?key=K",
	} {
		all = append(all, strings.ReplaceAll(request, "K", key))
	}
	return all
}

func TestLimitedAPIKeyUsesOnlyItsOwnKeys(t *testing.T) {
	t.Parallel()
	s := startServices(t)
	for _, key := range []string{"alerts:1", "billing", "Billing:1", "$billing:1", "billing%253A1", "%20billing:1"} {
		for _, request := range requestsFor(key) {
			s.expectRefused(request)
		}
	}
	for _, request := range []string{
		"POST /v1/push/alerts:1%2F..%2Fbilling:1 1", "POST /v1/push/alerts:1?key=billing:1 1", "GET /v1/keys/alerts:1?key=billing:1",
		"GET /v1/why?key=alerts:1&key=billing:1", "GET /v1/why",
		`POST /v1/push {"messages":[{"key":"\u0061lerts:1","payload":1}]}`,
		`POST /v1/push {"messages":[{"key":"billing:1","payload":1},{"key":"alerts:1"}]}`,
		// These need full access even for an own key.
		"POST /v1/push/billing:1?edit=1-1 1", "DELETE /v1/keys/billing:1/scheduled", "GET /console/v1/keys/billing:1",
		"POST /console/v1/push/billing:1 1", "POST /1/admin/push/private?key=billing:1&expire=60 1",
		`POST /1/admin/push/mprivate?expire=60 {"m":"1","k":"billing:1"}`,
	} {
		s.expectRefused(request)
	}
	s.expectRefused("PUT /v1/stream/billing:fork", "Stream-Forked-From", "/v1/stream/alerts:1-stream")
	if got := s.MetricValue(`gopush_pushes_total{outcome="accepted"}`); got != 0 {
		t.Errorf("the refused requests have pushed %v messages", got)
	}

	for _, request := range requestsFor("billing:1") {
		if a := s.send(billingSecret, request); a.Status/100 != 2 || strings.Contains(a.Body, `"error"`) {
			t.Errorf("%s: %d %s, want success", request, a.Status, a.Body)
		}
	}
	const me = `{"name":"billing","rights":["read","push"],"prefixes":["billing:","inbox:billing#"]}`
	if got := s.send(billingSecret, "GET /v1/me").Body; got != me {
		t.Errorf("/v1/me is %s, want %s", got, me)
	}
}

func TestWhyRevealsNoForeignKey(t *testing.T) {
	t.Parallel()
	s := startServices(t)
	push := func(key string) string {
		return testkit.ParseJSON[struct{ ID string }](t, s.send(testkit.AdminSecret, "POST /v1/push/"+key+" 1")).ID
	}
	s.Subscribe("*")
	s.send(testkit.AdminSecret, "PUT /v1/stream/alerts:source 1")
	s.send(testkit.AdminSecret, "PUT /v1/stream/billing:fork", "Stream-Forked-From", "/v1/stream/alerts:source")
	s.send(testkit.AdminSecret, "DELETE /v1/users/bob/tokens")

	for query, foreign := range map[string]string{
		"key=billing:7&id=" + push("billing-7"): "billing-7",
		"key=billing:8&id=" + push("billing:8"): "wildcards",
		"key=billing:fork":                      "alerts:source",
		"key=inbox:billing%23ada&user=bob&id=" + push("inbox:billing%23ada?wake_after=600"): "banned",
	} {
		testkit.Eventually(t, "full access shows "+foreign, func() bool {
			return strings.Contains(s.send(testkit.AdminSecret, "GET /v1/why?"+query).Body, foreign)
		})
		if a := s.send(billingSecret, "GET /v1/why?"+query); a.Status != 200 || strings.Contains(a.Body, foreign) {
			t.Errorf("%s: %d %s, want an explanation without %q", query, a.Status, a.Body, foreign)
		}
	}
}

func TestReloadChangesThePrefixesOfOpenConnections(t *testing.T) {
	t.Parallel()
	s := startServices(t)
	p := testkit.Dial(t, s.Admin[0])
	p.Send(testkit.EncodeCommand("AUTH", billingSecret) + testkit.EncodeCommand("PUBLISH", "billing:1", "1"))
	p.Expect("+OK\r\n:0\r\n")

	s.reload("billing push prefix=alerts: secret="+billingSecret, "configuration reloaded")
	p.Send(testkit.EncodeCommand("PUBLISH", "alerts:1", "1") + testkit.EncodeCommand("PUBLISH", "billing:1", "1"))
	p.Expect(":0\r\n" + `-NOPERM the API key billing is limited to the keys that begin with "alerts:", so it cannot use the key "billing:1"` + "\r\n")
	s.expectRefused("POST /v1/push/billing:1 1")
}

// A reload that fails still applies the API keys, but not those that are the cause.
func TestFailedReloadAppliesNoRefusedAPIKey(t *testing.T) {
	t.Parallel()
	s := startServices(t)

	s.reload("billing push prefix=billing: secret="+testkit.AdminSecret, "configuration not reloaded")
	if a := s.send(testkit.AdminSecret, "GET /v1/status"); a.Status != 200 {
		t.Errorf("the API key whose secret was copied gets %d %s, want full access", a.Status, a.Body)
	}

	s.reload("billing push secret=SECRET", "configuration not reloaded")
	for _, secret := range []string{"SECRET", billingSecret} {
		if a := s.send(secret, "GET /v1/me"); a.Status != 401 {
			t.Errorf("the secret %s gets %d %s, want 401", secret, a.Status, a.Body)
		}
	}
}

func TestFirstLimitedAPIKeyShutsOutLocalPrograms(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--api-keys", billingLine, "--api-keys-on-loopback=auto")
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/alerts:1"), "1"); a.Status != 401 {
		t.Errorf("a push without an API key gets %d %s, want 401", a.Status, a.Body)
	}
}

// Concurrent calls share requests, and the node refuses a request with a foreign key as a whole.
func TestForeignKeyFailsOnlyItsOwnCallOfTheSDK(t *testing.T) {
	t.Parallel()
	s := startServices(t)
	publisher, err := client.NewPublisher(client.PublisherConfig{Addr: s.AdminURL(""), APIKey: billingSecret})
	if err != nil {
		t.Fatal(err)
	}
	const calls = 200
	var wg sync.WaitGroup
	for i := range calls {
		wg.Go(func() {
			key, want := fmt.Sprint("billing:", i), error(nil)
			if i%10 == 0 {
				key, want = "alerts:1", client.ErrAPIKey
			}
			if _, err := publisher.Push(t.Context(), key, []byte("1")); !errors.Is(err, want) {
				t.Errorf("the push to %s returned %v, want %v", key, err, want)
			}
		})
	}
	wg.Wait()
	if got := s.MetricValue(`gopush_pushes_total{outcome="accepted"}`); got != calls-calls/10 {
		t.Errorf("the node has accepted %v pushes, want %d", got, calls-calls/10)
	}
}

func TestMetricsShowWhoCausesTheLoad(t *testing.T) {
	t.Parallel()
	s := startServices(t)
	expect := func(series map[string]string) {
		t.Helper()
		for name, want := range series {
			if !testkit.Poll(func() bool { return s.MetricText("gopush_"+name) == want }) {
				t.Errorf("%s is %q, want %q", name, s.MetricText("gopush_"+name), want)
			}
		}
	}
	expect(map[string]string{`api_key_requests_total{name="billing"}`: "0", `namespace_pushes_total{prefix="alerts:"}`: "0"})

	for _, key := range []string{"billing:1", "billing:1", "alerts:1", "other"} {
		s.Subscribe(key)
	}
	s.send(billingSecret, "POST /v1/push/billing:1 1")
	s.send(billingSecret, "POST /v1/push/billing:1?tag=a:b 1") // The event loop passes it to net/http.
	s.send(billingSecret, "POST /v1/push/alerts:1 1")          // It is refused.
	s.reload(billingLine, "configuration reloaded")
	for range 2 { // The second request is a duplicate.
		s.send(testkit.AdminSecret, `POST /v1/push {"messages":[{"keys":["alerts:1","other","billing:1"],"payload":1}]}`, "Idempotency-Key", "a")
	}
	p := testkit.Dial(t, s.Admin[0])
	p.Send(testkit.EncodeCommand("AUTH", billingSecret) + testkit.EncodeCommand("PUBLISH", "billing:1", "1") + strings.Repeat(testkit.EncodeCommand("XDEL", "k", "1-1"), 2))
	expect(map[string]string{
		`api_key_requests_total{name="billing"}`: "7", `api_key_requests_total{name="ops"}`: "2",
		`namespace_pushes_total{prefix="billing:"}`: "4", `namespace_deliveries_total{prefix="billing:"}`: "8",
		`namespace_pushes_total{prefix="alerts:"}`: "1", `namespace_deliveries_total{prefix="alerts:"}`: "1",
		`namespace_dropped_total{prefix="billing:"}`: "0", `namespace_pushes_total{prefix=""}`: "",
	})

	s.reload("", "configuration reloaded")
	expect(map[string]string{`api_key_requests_total{name="billing"}`: "", `api_key_requests_total{name="ops"}`: "2"})
}

// Version 0.14.0 also knew such an API key by the name that sorts last.
func TestSharedSecretKeepsItsName(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--api-keys", "web:"+billingSecret+",jobs:"+billingSecret)
	p := testkit.Dial(t, n.Admin[0])
	p.Send(testkit.EncodeCommand("AUTH", "web", billingSecret))
	p.Expect("+OK\r\n")
}
