package limits

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// badRequest is a request that the node must reject. The rejection is an HTTP status or, on the
// gopush-cluster-compatible paths, a code in the field ret.
type badRequest struct {
	name, method, path, body string
	status                   int
	want                     string // a substring of the response body
	reason                   string // the label in gopush_http_refused_total
}

const (
	parameterError = `{"ret":65534}`
	oldError       = `{"msg":"ok","ret":65534}`
)

func badAdminRequests() []badRequest {
	const private, many, clean = "/1/admin/push/private", "/1/admin/push/mprivate?expire=0", "/1/admin/msg/del"
	long, large := strings.Repeat("k", 256), `"`+strings.Repeat("x", 1<<20)+`"`
	return []badRequest{
		{"no JSON", "POST", private + "?key=witness&expire=60", "hello", 200, parameterError, "bad_body"},
		{"half of a JSON value", "POST", private + "?key=witness&expire=60", `{"a":`, 200, parameterError, "bad_body"},
		{"two JSON values", "POST", private + "?key=witness&expire=60", `{} {}`, 200, parameterError, "bad_body"},
		{"no body", "POST", private + "?key=witness&expire=60", ``, 200, parameterError, "bad_body"},
		{"no JSON on the old path", "POST", "/admin/push?key=witness&expire=60", "hello", 200, parameterError, "bad_body"},
		{"no key", "POST", private + "?expire=60", `{}`, 200, parameterError, "bad_key"},
		{"an empty key", "POST", private + "?key=&expire=60", `{}`, 200, parameterError, "bad_key"},
		{"a key with NUL", "POST", private + "?key=a%00b&expire=60", `{}`, 200, parameterError, "bad_key"},
		{"a key with a line end", "POST", private + "?key=a%0Ab&expire=60", `{}`, 200, parameterError, "bad_key"},
		{"a key that is not UTF-8", "POST", private + "?key=%FF&expire=60", `{}`, 200, parameterError, "bad_key"},
		{"a key of 256 bytes", "POST", private + "?expire=60&key=" + long, `{}`, 200, parameterError, "bad_key"},
		{"no expire", "POST", private + "?key=witness", `{}`, 200, parameterError, "bad_parameter"},
		{"a negative expire", "POST", private + "?key=witness&expire=-1", `{}`, 200, parameterError, "bad_parameter"},
		{"an expire of 33 bits", "POST", private + "?key=witness&expire=4294967296", `{}`, 200, parameterError, "bad_parameter"},
		{"a message too large", "POST", private + "?key=witness&expire=60", large, 413, parameterError, "too_large"},
		{"a GET", "GET", private + "?key=witness&expire=60", ``, 405, "", "method"},

		{"no object", "POST", many, `[]`, 200, parameterError, "bad_body"},
		{"no message", "POST", many, `{"k":"witness"}`, 200, parameterError, "bad_body"},
		{"an empty message", "POST", many, `{"m":"","k":"witness"}`, 200, parameterError, "bad_body"},
		{"a message that is no JSON", "POST", many, `{"m":"hello","k":"witness"}`, 200, parameterError, "bad_body"},
		{"no keys", "POST", many, `{"m":"{}"}`, 200, parameterError, "bad_body"},
		{"empty keys", "POST", many, `{"m":"{}","k":",,"}`, 200, parameterError, "bad_body"},
		{"keys in a list", "POST", many, `{"m":"{}","k":["witness"]}`, 200, parameterError, "bad_body"},
		{"some bad keys", "POST", many, `{"m":"{}","k":"other,a\u0000b,` + long + `"}`, 200, `{"data":{"fk":["a\u0000b","` + long + `"]},"ret":0}`, "bad_key"},

		{"clean without a key", "POST", clean, ``, 200, parameterError, "bad_key"},
		{"clean with a bad key", "POST", clean, `key=%00`, 200, parameterError, "bad_key"},
		{"another path", "POST", "/1/admin/push/public?expire=60", `{}`, 404, "", "not_found"},
		{"a slash behind the path", "POST", private + "/?key=witness&expire=60", `{}`, 404, "", "not_found"},

		{"v1: a key with a control character", "POST", "/v1/push/a%01b", `{}`, 400, "bad_key", "bad_key"},
		{"v1: a key of 256 bytes", "POST", "/v1/push/" + long, `{}`, 400, "max_key_bytes is 255", "bad_key"},
		{"v1: a message too large", "POST", "/v1/push/witness", large, 413, "max_message_bytes", "too_large"},
		{"v1: an expire that is a word", "POST", "/v1/push/witness?expire=never", `{}`, 400, "expire", "bad_parameter"},
		{"v1: an unknown parameter", "POST", "/v1/push/witness?expires=60", `{}`, 400, "expires", "bad_parameter"},
		{"v1: a batch that is no JSON", "POST", "/v1/push", `hello`, 400, "", "bad_body"},
		{"v1: a batch of nothing", "POST", "/v1/push", `{"messages":[]}`, 400, "", "bad_body"},
		{"v1: an unknown member", "POST", "/v1/push", `{"message":[]}`, 400, "", "bad_body"},
		{"v1: base64 that is none", "POST", "/v1/push", `{"messages":[{"key":"witness","base64":"%"}]}`, 400, "base64", "bad_body"},
		{"v1: another method", "PUT", "/v1/push/witness", `{}`, 405, "POST", "method"},
	}
}

func badPublicRequests() []badRequest {
	return []badRequest{
		{"no key", "GET", "/1/server/get?p=1", "", 200, parameterError, "bad_key"},
		{"an unknown protocol", "GET", "/1/server/get?k=a&p=3", "", 200, parameterError, "bad_parameter"},
		{"no mid", "GET", "/1/msg/get?k=a", "", 200, parameterError, "bad_parameter"},
		{"a mid that overflows", "GET", "/1/msg/get?k=a&m=9223372036854775808", "", 200, parameterError, "bad_parameter"},
		{"the old path without a mid", "GET", "/msg/get?key=a", "", 200, oldError, "bad_parameter"},
		{"a callback that is code", "GET", "/1/time/get?cb=alert(1)%2F%2F", "", 200, parameterError, "bad_parameter"},
		{"a long callback", "GET", "/1/time/get?cb=" + strings.Repeat("a", 129), "", 200, parameterError, "bad_parameter"},
		{"a POST", "POST", "/1/time/get", "", 405, "", "method"},
		{"an admin path", "POST", "/1/admin/push/private?key=witness&expire=60", `{}`, 404, "", "not_found"},
		{"a v1 path", "POST", "/v1/push/witness", `{}`, 404, "", "not_found"},
	}
}

// A rejected request gets an explanation, is counted in the metrics, and has no effect: a
// subscriber receives no message from it.
func TestBadRequests(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	w := testkit.NewWitness(n)
	check := func(url func(string) string, list []badRequest) {
		for _, tt := range list {
			t.Run(tt.name, func(t *testing.T) {
				n := n.WithT(t)
				counter := `gopush_http_refused_total{reason="` + tt.reason + `"}`
				before := n.MetricValue(counter)
				a := testkit.DoHTTP(t, tt.method, url(tt.path), tt.body)
				if a.Status != tt.status || !strings.Contains(a.Body, tt.want) {
					t.Errorf("%s %.100s answered %d %.200s, want %d with %.200s", tt.method, tt.path, a.Status, a.Body, tt.status, tt.want)
				}
				if a.Header.Get("Content-Length") == "" {
					t.Errorf("answered without Content-Length: %v", a.Header)
				}
				if n.MetricValue(counter) <= before {
					t.Errorf("%s was not counted", counter)
				}
			})
		}
	}
	check(n.AdminURL, badAdminRequests())
	check(n.PublicURL, badPublicRequests())
	if got := testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?k=witness&m=0"), "").Body; got != `{"ret":0}` {
		t.Errorf("stored for the witness: %s, want nothing", got)
	}
	w.Check(t)
}

// A request with invalid HTTP headers gets an error response and is counted. This holds both on a
// new connection and on a reused one.
func TestBadRequestHeaders(t *testing.T) {
	tests := []struct {
		name, sent string
		status     int
	}{
		{"a header without a colon", "GET /1/time/get HTTP/1.1\r\nHost: x\r\nnonsense\r\n\r\n", http.StatusBadRequest},
		{"no Host", "GET /1/time/get HTTP/1.1\r\n\r\n", http.StatusBadRequest},
		{"two hosts", "GET /1/time/get HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", http.StatusBadRequest},
		{"a space in the path", "GET /a b HTTP/1.1\r\nHost: x\r\n\r\n", http.StatusBadRequest},
		{"two lengths", "POST /1/time/get HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nx", http.StatusBadRequest},
		{"a negative length", "POST /1/time/get HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n", http.StatusBadRequest},
		{"an unknown transfer encoding", "POST /1/time/get HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: x\r\n\r\n", http.StatusNotImplemented},
		{"headers that are too long", "GET /1/time/get HTTP/1.1\r\nHost: x\r\n" + strings.Repeat("X-Long: "+strings.Repeat("x", 1000)+"\r\n", 80) + "\r\n", http.StatusRequestHeaderFieldsTooLarge},
	}
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		w := testkit.NewWitness(n)
		for _, tt := range tests {
			t.Run(tt.name, func(t *testing.T) {
				fresh := testkit.Dial(t, n.Public[0])
				if resp, _ := fresh.RoundTrip(tt.sent); resp.StatusCode != tt.status {
					t.Errorf("answered with %s, want %d", resp.Status, tt.status)
				}
				used := testkit.Dial(t, n.Public[0])
				used.ExpectPlainRequest()
				if resp, _ := used.RoundTrip(tt.sent); resp.StatusCode != tt.status {
					t.Errorf("on a connection in use: answered with %s, want %d", resp.Status, tt.status)
				}
			})
		}
		// Headers that are too long close the connection with the reason too_long. If they belong
		// to the first request of the connection, they do not reach the HTTP server and are not
		// counted as bad_head.
		want := float64(2*len(tests) - 1)
		testkit.Eventually(t, "each request with bad headers is counted", func() bool {
			return n.MetricValue(`gopush_http_refused_total{reason="bad_head"}`) == want && n.ClosedCount("too_long") == 2
		})
		w.Check(t)
	})
}
