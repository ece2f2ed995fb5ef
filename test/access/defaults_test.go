package access

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func expectStatus(t *testing.T, want int, method, url string, header ...string) testkit.Response {
	t.Helper()
	a := testkit.DoHTTP(t, method, url, "1", header...)
	if a.Status != want {
		t.Errorf("%s %s %q: %d %.200s, want %d", method, url, header, a.Status, a.Body, want)
	}
	return a
}

// A browser hides the origin of any site's sandboxed frame, and of a script element without a
// referrer.
func TestPageWithoutAnOriginIsARemoteSite(t *testing.T) {
	t.Parallel()
	for flag, isAllowed := range map[string]bool{"--auth=none": false, "--allowed-origins=null": true, "--public-without-auth": true, "--auth=token": true} {
		n := testkit.StartNode(t, "--store=memory", flag, "--namespace", `{"prefix":"k","subscribe":"everybody","history":"everybody"}`)
		n.Push("k", `"secret"`, "?expire=60")
		script := testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?k=k&m=0&cb=read"), "", "Sec-Fetch-Site", "cross-site")
		events := n.RequestHeaders("GET", "/v1/sub/k", "Origin: null")
		socket := n.RequestHeaders("GET", "/sub?key=k&heartbeat=60", "Origin: null",
			"Upgrade: websocket", "Connection: Upgrade", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: "+testkit.WSKey)
		for way, reads := range map[string]bool{
			"JSONP":       strings.Contains(script.Body, "secret"),
			"EventSource": events.StatusCode == http.StatusOK,
			"WebSocket":   socket.StatusCode == http.StatusSwitchingProtocols,
		} {
			if reads != isAllowed {
				t.Errorf("with %s, a page without an origin can use %s: %v, want %v", flag, way, reads, isAllowed)
			}
		}
	}
}

func TestKeyThatAURLHasCutOffIsRefused(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory", "--personal-key-prefix=me:#", "--namespace", `[{"prefix":"orders:#"},{"prefix":"news#"},{"prefix":"chat:"}]`)
	for _, request := range [][2]string{
		{"POST", n.AdminURL("/v1/push/orders:#17")},
		{"POST", n.AdminURL("/v1/push/orders:?expire=60#17")},
		{"POST", n.AdminURL("/v1/push/me:#17")},
		{"PUT", n.AdminURL("/v1/stream/orders:#17")},
		{"POST", n.AdminURL("/v1/stream/orders:#17")},
		{"GET", n.AdminURL("/v1/keys/orders:#17")},
		{"GET", n.PublicURL("/v1/sub/orders:#17")},
	} {
		// An event loop reads only the first request of a connection, and net/http all others.
		for _, header := range [][]string{{"Connection", "close"}, {"Expect", "100-continue"}} {
			if a := expectStatus(t, http.StatusBadRequest, request[0], request[1], header...); !strings.Contains(a.Body, "%23") {
				t.Errorf("%s gets %s, want the advice to write %%23", request, a.Body)
			}
		}
	}
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/1/admin/push/private?expire=60&key=orders:#17"), "1"); strings.Contains(a.Body, `"ret":0`) {
		t.Errorf("a push in the format of gopush-cluster gets %s, want an error", a.Body)
	}

	for _, key := range []string{"orders:%2317", "orders:all", "orders", "news", "chat:", "other:"} {
		expectStatus(t, http.StatusOK, "POST", n.AdminURL("/v1/push/"+key))
	}

	// An operator can still find the messages that an earlier version has stored under such a key.
	n.AskRedis("XADD", "orders:", "*", "msg", `"lost"`)
	if a := expectStatus(t, http.StatusOK, "GET", n.AdminURL("/v1/keys/orders:/messages")); !strings.Contains(a.Body, "lost") {
		t.Errorf("the messages of the key are %s, want the stored one", a.Body)
	}
	expectStatus(t, http.StatusOK, "GET", n.AdminURL("/v1/keys/orders:"))
}

// byDefault keeps the test kit from turning api_keys_on_loopback off.
const byDefault = "--api-keys-on-loopback=auto"

func TestLocalProgramsNeedAnAPIKeyOnceItExists(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "api-keys")
	testkit.WriteFile(t, file, []byte("ops:"+testkit.AdminSecret))
	n := testkit.StartNode(t, "--store=memory", byDefault, "--api-keys-file", file, "--trusted-networks=127.0.0.1/32")
	status := func() string {
		return expectStatus(t, http.StatusOK, "GET", n.AdminURL("/v1/status"), "X-API-Key", testkit.AdminSecret).Body
	}

	expectStatus(t, http.StatusOK, "GET", n.OpsURL("/metrics"))
	expectStatus(t, http.StatusOK, "GET", n.OpsURL("/readyz"))
	expectStatus(t, http.StatusOK, "POST", n.AdminURL("/1/admin/push/private?key=k&expire=60"))
	expectStatus(t, http.StatusUnauthorized, "GET", n.AdminURL("/v1/me")) // as the console asks
	expectStatus(t, http.StatusUnauthorized, "GET", n.AdminURL("/v1/keys"), "X-API-Key", "a-wrong-secret")
	if got := status(); strings.Contains(got, "api_keys_on_loopback") {
		t.Errorf("before any refusal, the status is %s", got)
	}

	expectStatus(t, http.StatusUnauthorized, "GET", n.AdminURL("/v1/backup"))
	expectStatus(t, http.StatusUnauthorized, "POST", n.AdminURL("/v1/push/k"))
	expectStatus(t, http.StatusUnauthorized, "GET", n.OpsURL("/debug/pprof/heap"))
	expectStatus(t, http.StatusUnauthorized, "GET", n.OpsURL("/metrics"), "Via", "1.1 proxy")
	redis := testkit.Dial(t, n.Admin[0])
	redis.Send(testkit.EncodeCommand("XRANGE", "k", "-", "+"))
	redis.Expect("-NOAUTH")
	testkit.Eventually(t, "the status reports a refusal", func() bool { return strings.Contains(status(), "api_keys_on_loopback") })
	if got := status(); !strings.Contains(got, "refused a request for /v1/backup") {
		t.Errorf("the status is %s, want the first request without an API key", got)
	}

	testkit.WriteFile(t, file, nil)
	n.Reload(`msg="configuration reloaded"`)
	expectStatus(t, http.StatusUnauthorized, "GET", n.AdminURL("/v1/backup"))
}

func TestAPIKeysOnLoopbackFollowsTheOperator(t *testing.T) {
	t.Parallel()
	const full = "--api-keys=ops:" + testkit.AdminSecret
	empty := filepath.Join(t.TempDir(), "api-keys")
	testkit.WriteFile(t, empty, nil)
	for _, tt := range []struct {
		flags         []string
		push, metrics int
	}{
		{[]string{byDefault, "--api-keys-read=watch:" + testkit.ReadSecret, "--api-keys-push=shop:" + testkit.PushSecret}, http.StatusOK, http.StatusOK},
		{[]string{byDefault, full}, http.StatusUnauthorized, http.StatusOK},
		{[]string{byDefault, "--api-keys-file", empty}, http.StatusUnauthorized, http.StatusOK},
		{[]string{full, "--api-keys-on-loopback=false"}, http.StatusOK, http.StatusOK},
		{[]string{full, "--api-keys-on-loopback"}, http.StatusUnauthorized, http.StatusUnauthorized},
	} {
		n := testkit.StartNode(t, append(tt.flags, "--store=memory")...)
		expectStatus(t, tt.push, "POST", n.AdminURL("/v1/push/k"))
		expectStatus(t, tt.metrics, "GET", n.OpsURL("/metrics"))
	}
}
