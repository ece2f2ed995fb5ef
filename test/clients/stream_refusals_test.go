package clients

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// An event loop sends these refusals after the HTTP handler has returned.
func TestRefusedStreamsGetAnErrorAndAreCounted(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, append(testkit.HTTP2Flags(t), "--auth=token", "--jwt.hmac-secret="+testkit.JWTSecret)...)
	n.RegisterToken("k", "")

	overHTTP1 := func(headers string) func(method, path, body string) *http.Response {
		return func(method, path, body string) *http.Response {
			const format = "%s %s HTTP/1.1\r\nHost: node\r\nAccept: text/event-stream\r\n%sContent-Length: %d\r\n\r\n%s"
			return sendInPieces(t, n.DialPublic(), fmt.Sprintf(format, method, path, headers, len(body), body))
		}
	}
	ways := map[string]func(method, path, body string) *http.Response{
		"in place": overHTTP1(""),
		"net/http": overHTTP1("Cookie: a=" + strings.Repeat("1", 7000) + "\r\n" + strings.Repeat("A: b\r\n", 20)),
		"HTTP/2":   dialHTTP2(n).Do,
	}

	refusals := 0.0
	for way, do := range ways {
		for _, tt := range []struct{ name, key, token string }{
			{"a wrong token", "k", "wrong"},
			{"a key without tokens", "unknown", "wrong"},
			{"an expired JWT", "k", testkit.SignCentrifuge(t, testkit.JWTSecret, "", -time.Hour, "k")},
			{"a JWT of another secret", "k", testkit.SignCentrifuge(t, testkit.OtherSecret, "", time.Hour, "k")},
		} {
			for _, response := range []*http.Response{
				do("GET", "/v1/sub/"+tt.key+"?token="+tt.token, ""),
				do("POST", "/v1/live", fmt.Sprintf(`{"subscriptions":[{"token":%q,"keys":[%q]}]}`, tt.token, tt.key)),
			} {
				body, err := io.ReadAll(response.Body)
				response.Body.Close()
				hasError := err == nil && strings.HasPrefix(string(body), `{"error":{"code":"token",`)
				if response.StatusCode != http.StatusForbidden || response.Header.Get("WWW-Authenticate") == "" || !hasError {
					t.Errorf("%s, %s: got %s %v %q, %v, want 403 with the code token", way, tt.name, response.Status, response.Header, body, err)
				}
				refusals++
			}
		}
	}

	if got := n.MetricValue(`gopush_http_refused_total{reason="token"}`); got != refusals {
		t.Errorf("%v requests are counted as refused, want %v", got, refusals)
	}
	for _, route := range []string{"/v1/sub/{key}", "/v1/live"} {
		if got := countRequests(n, route, http.StatusForbidden); got != refusals/2 {
			t.Errorf("%v requests for %s are counted with the status 403, want %v", got, route, refusals/2)
		}
	}
	testkit.Eventually(t, "the connections are counted as refused", func() bool {
		return n.ClosedCount("token_refused")+n.ClosedCount("key_unknown") == refusals
	})
}

func countRequests(n *testkit.Node, route string, status int) float64 {
	return n.MetricValue(fmt.Sprintf(`gopush_http_requests_total{code="%d",route=%q}`, status, route))
}

func TestEachStreamIsCountedOnceWithItsStatus(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth=token", "--jwt.hmac-secret="+testkit.JWTSecret)
	token := testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, "k")

	for _, url := range []string{
		n.PublicURL("/v1/sub/k?token=" + token),
		n.AdminURL("/v1/sub/k"),
		n.PublicURL("/v1/sub/k?token=wrong"),
		n.PublicURL("/v1/sub/k?after=nonsense"),
	} {
		response, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
	}

	for status, want := range map[int]float64{http.StatusOK: 2, http.StatusForbidden: 1, http.StatusBadRequest: 1} {
		if got := countRequests(n, "/v1/sub/{key}", status); got != want {
			t.Errorf("%v requests are counted with the status %d, want %v", got, status, want)
		}
	}
}
