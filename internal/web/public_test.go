package web_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/fair"
	"gopush/internal/message"
	"gopush/internal/web"
)

const (
	legacyContentType = "application/json;charset=utf-8"
	scriptContentType = "application/javascript;charset=utf-8"
)

func TestLegacyPublicPaths(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.keys.put(t, "k1", `{"a": 1}`, `plain "text"`)
	n.keys.put(t, "a b/c", `"x"`)
	n.keys.stored["later"] = []message.Message{
		// The ID is too large for a JavaScript number: JavaScript prints 18014398509482008 as
		// 18014398509482010.
		{ID: 18014398509482008, Expires: message.Never, Payload: []byte("1")},
		{ID: 18014398509482012, Expires: message.Never, Payload: []byte("2")},
	}
	h := web.Public(n.Config)
	tests := []struct{ name, target, want string }{
		{"server, WebSocket", "/1/server/get?k=k1&p=1", `{"data":{"server":"ws.example:8090"},"ret":0}`},
		{"server, TCP", "/1/server/get?k=k1&p=2", `{"data":{"server":"tcp.example:6969"},"ret":0}`},
		{"server, other protocol", "/1/server/get?k=k1&p=3", `{"ret":65534}`},
		{"server, protocol not as it is written", "/1/server/get?k=k1&p=01", `{"ret":65534}`},
		{"server, no protocol", "/1/server/get?k=k1", `{"ret":65534}`},
		{"server, empty key", "/1/server/get?k=&p=1", `{"ret":65534}`},
		{"server, no key", "/1/server/get?p=1", `{"ret":65534}`},
		{"server, key with a control byte", "/1/server/get?k=a%00&p=1", `{"ret":65534}`},
		{"server, names of the old edition", "/1/server/get?key=k1&proto=1", `{"ret":65534}`},
		{"servers, WebSocket", "/2/server/get?k=k1&p=1", `{"data":{"server":["ws.example:8090","10.0.0.1:8090"]},"ret":0}`},
		{"servers, TCP", "/2/server/get?k=k1&p=2", `{"data":{"server":["tcp.example:6969"]},"ret":0}`},
		{"servers, no protocol", "/2/server/get?k=k1", `{"ret":65534}`},
		{"old server", "/server/get?key=k1&proto=2", `{"data":{"server":"tcp.example:6969"},"msg":"ok","ret":0}`},
		{"old server, no protocol", "/server/get?key=k1", `{"msg":"ok","ret":65534}`},
		{"old server, names of version 1", "/server/get?k=k1&p=2", `{"msg":"ok","ret":65534}`},

		{"messages, all", "/1/msg/get?k=k1&m=0", `{"data":{"msgs":[{"msg":{"a":1},"mid":17672256000000000,"gid":0},{"msg":"plain \"text\"","mid":17672256000000004,"gid":0}]},"ret":0}`},
		{"messages, after one", "/1/msg/get?k=k1&m=17672256000000000", `{"data":{"msgs":[{"msg":"plain \"text\"","mid":17672256000000004,"gid":0}]},"ret":0}`},
		{"messages, after an ID that a push returned", "/1/msg/get?k=k1&m=1767225600000-0", `{"data":{"msgs":[{"msg":"plain \"text\"","mid":17672256000000004,"gid":0}]},"ret":0}`},
		{"messages, after a number as JavaScript writes it", "/1/msg/get?k=later&m=18014398509482010", `{"data":{"msgs":[{"msg":2,"mid":18014398509482012,"gid":0}]},"ret":0}`},
		{"messages, after a negative ID", "/1/msg/get?k=a+b%2Fc&m=-1", `{"data":{"msgs":[{"msg":"x","mid":17672256000000008,"gid":0}]},"ret":0}`},
		{"messages, none left", "/1/msg/get?k=k1&m=17672256000000004", `{"ret":0}`},
		{"messages, after the highest ID", "/1/msg/get?k=k1&m=9223372036854775807", `{"ret":0}`},
		{"messages, unknown key", "/1/msg/get?k=k2&m=0", `{"ret":0}`},
		{"messages, no ID", "/1/msg/get?k=k1", `{"ret":65534}`},
		{"messages, ID not a number", "/1/msg/get?k=k1&m=1.5", `{"ret":65534}`},
		{"messages, ID past int64", "/1/msg/get?k=k1&m=9223372036854775808", `{"ret":65534}`},
		{"messages, no key", "/1/msg/get?m=0", `{"ret":65534}`},
		{"messages, key too long", "/1/msg/get?m=0&k=" + strings.Repeat("k", 256), `{"ret":65534}`},
		{"old messages", "/msg/get?key=k1&mid=0", `{"data":{"msgs":["{\"msg\":\"{\\\"a\\\": 1}\",\"mid\":17672256000000000,\"gid\":0}","{\"msg\":\"plain \\\"text\\\"\",\"mid\":17672256000000004,\"gid\":0}"],"pmsgs":[]},"msg":"ok","ret":0}`},
		{"old messages, none", "/msg/get?key=k2&mid=0", `{"msg":"ok","ret":0}`},
		{"old messages, no ID", "/msg/get?key=k1", `{"msg":"ok","ret":65534}`},

		{"time is before what is pushed now", "/1/time/get", `{"data":{"timeid":17672255999999996},"ret":0}`},
		{"old time", "/time/get", `{"data":{"timeid":17672255999999996},"msg":"ok","ret":0}`},
		{"unknown parameters are ignored", "/1/time/get?x=1", `{"data":{"timeid":17672255999999996},"ret":0}`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := doRequest(h, "GET", tt.target, "")
			wantResponse(t, w, "GET "+tt.target, http.StatusOK, tt.want)
			if got := w.Header().Get("Content-Type"); got != legacyContentType {
				t.Errorf("GET %s: Content-Type %q, want %q", tt.target, got, legacyContentType)
			}
		})
	}
}

func TestJSONP(t *testing.T) {
	t.Parallel()
	h := web.Public(newFakeNode().Config)
	longest := strings.Repeat("c", 128)
	tests := []struct{ name, target, want, contentType string }{
		{"a name", "/1/time/get?cb=f", `f({"data":{"timeid":17672255999999996},"ret":0})`, scriptContentType},
		{"errors too", "/1/server/get?cb=f", `f({"ret":65534})`, scriptContentType},
		{"no messages", "/1/msg/get?k=k1&m=0&cb=f", `f({"ret":0})`, scriptContentType},
		{"old name", "/time/get?callback=f", `f({"data":{"timeid":17672255999999996},"msg":"ok","ret":0})`, scriptContentType},
		{"a path", "/1/server/get?cb=a.b$[0].c_1", `a.b$[0].c_1({"ret":65534})`, scriptContentType},
		{"the longest", "/1/server/get?cb=" + longest, longest + `({"ret":65534})`, scriptContentType},
		{"empty means absent", "/1/server/get?cb=", `{"ret":65534}`, legacyContentType},
		{"too long", "/1/time/get?cb=" + longest + "c", `{"ret":65534}`, legacyContentType},
		{"a call", "/1/time/get?cb=alert(1)//", `{"ret":65534}`, legacyContentType},
		{"markup", "/1/time/get?cb=%3Cscript%3E", `{"ret":65534}`, legacyContentType},
		{"a digit first", "/1/time/get?cb=1a", `{"ret":65534}`, legacyContentType},
		{"a part missing", "/1/time/get?cb=a..b", `{"ret":65534}`, legacyContentType},
		{"a line more", "/1/time/get?cb=a%0A", `{"ret":65534}`, legacyContentType},
		{"letters beyond ASCII", "/1/time/get?cb=%C3%A9", `{"ret":65534}`, legacyContentType},
		{"old paths refuse too", "/time/get?callback=a%20b", `{"msg":"ok","ret":65534}`, legacyContentType},
		{"version 1 ignores the old name", "/1/server/get?callback=f", `{"ret":65534}`, legacyContentType},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := doRequest(h, "GET", tt.target, "")
			wantResponse(t, w, "GET "+tt.target, http.StatusOK, tt.want)
			if got := w.Header().Get("Content-Type"); got != tt.contentType {
				t.Errorf("GET %s: Content-Type %q, want %q", tt.target, got, tt.contentType)
			}
		})
	}
}

func TestHistoryEscapesLineSeparators(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.keys.put(t, "k1", "\"\u2028<\u2029\"")
	h := web.Public(n.Config)
	w := doRequest(h, "GET", "/1/msg/get?k=k1&m=0&cb=f", "")
	wantResponse(t, w, "GET messages", 200, `f({"data":{"msgs":[{"msg":"\u2028<\u2029","mid":17672256000000000,"gid":0}]},"ret":0})`)
}

func TestLegacyPathsAreExact(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	public, admin := web.Public(n.Config), loopback.admin(n.Config)
	for _, path := range []string{"/", "/1/time/get/", "/1/time", "//1/time/get", "/1//time/get", "/1/./time/get", "/1/time%2Fget", "/3/server/get", "/1/TIME/get", "/1/admin/push/private", "/v1/push/k1", "/metrics"} {
		wantError(t, doRequest(public, "GET", path, ""), "GET "+path, http.StatusNotFound, "not_found")
	}
	for _, path := range []string{"/1/admin/push", "/1/admin/push/private/", "/admin/push/", "/1/time/get", "/2/admin/msg/del"} {
		wantError(t, doRequest(admin, "POST", path, ""), "POST "+path, http.StatusNotFound, "not_found")
	}
	for path, allow := range map[string]string{
		"/1/server/get": "GET, HEAD", "/2/server/get": "GET, HEAD", "/1/msg/get": "GET, HEAD", "/1/time/get": "GET, HEAD",
		"/server/get": "GET, HEAD", "/msg/get": "GET, HEAD", "/time/get": "GET, HEAD", "/sub": "GET",
	} {
		for _, method := range []string{"POST", "PUT", "OPTIONS"} {
			w := doRequest(public, method, path, "")
			wantError(t, w, method+" "+path, http.StatusMethodNotAllowed, "method", "GET")
			if got := w.Header().Get("Allow"); got != allow {
				t.Errorf("%s %s: Allow %q, want %s", method, path, got, allow)
			}
		}
	}
	for _, path := range []string{"/1/admin/push/private", "/admin/push", "/1/admin/push/mprivate", "/1/admin/msg/del", "/admin/msg/clean"} {
		w := doRequest(admin, "GET", path, "")
		wantError(t, w, "GET "+path, http.StatusMethodNotAllowed, "method", "POST")
		if got := w.Header().Get("Allow"); got != "POST" {
			t.Errorf("GET %s: Allow %q, want POST", path, got)
		}
	}
}

func TestServerWithoutAddresses(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.Addresses = nil
	h := web.Public(n.Config)
	for target, want := range map[string]string{
		"/1/server/get?k=k1&p=1":      `{"ret":1001}`,
		"/2/server/get?k=k1&p=2&cb=f": `f({"ret":1001})`,
		"/server/get?key=k1&proto=1":  `{"msg":"ok","ret":1001}`,
		"/1/server/get?k=k1&p=9":      `{"ret":65534}`,
	} {
		wantResponse(t, doRequest(h, "GET", target, ""), "GET "+target, 200, want)
	}
}

func TestHistoryReportsStoreFailure(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.keys.err = message.ErrUnavailable
	h := web.Public(n.Config)
	wantResponse(t, doRequest(h, "GET", "/1/msg/get?k=k1&m=0", ""), "GET messages", 200, `{"ret":65535}`)
	wantResponse(t, doRequest(h, "GET", "/msg/get?key=k1&mid=0", ""), "GET old messages", 200, `{"msg":"ok","ret":65535}`)
}

func TestHistoryNeedsToken(t *testing.T) {
	t.Parallel()
	const some = `{"data":{"msgs":[{"msg":1,"mid":17672256000000000,"gid":0}]},"ret":0}`
	tests := []struct {
		name, target, want string
		open               bool
	}{
		{"right", "/1/msg/get?k=k1&m=0&token=t1", some, false},
		{"wrong", "/1/msg/get?k=k1&m=0&token=t2", `{"ret":65534}`, false},
		{"empty", "/1/msg/get?k=k1&m=0&token=", `{"ret":65534}`, false},
		{"none", "/1/msg/get?k=k1&m=0", `{"ret":65534}`, false},
		{"of another key", "/1/msg/get?k=k2&m=0&token=t1", `{"ret":65534}`, false},
		{"none on the old path", "/msg/get?key=k1&mid=0", `{"msg":"ok","ret":65534}`, false},
		{"none with legacy_history = open", "/1/msg/get?k=k1&m=0", some, true},
		{"none is asked for the time", "/1/time/get", `{"data":{"timeid":17672255999999996},"ret":0}`, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newFakeNode().withTokens(t)
			n.hasOpenHistory = tt.open
			n.keys.put(t, "k1", "1")
			wantResponse(t, doRequest(web.Public(n.Config), "GET", tt.target, ""), "GET "+tt.target, 200, tt.want)
		})
	}
}

// nodeWithLongHistory returns a node whose key k1 has three messages, each larger than one page.
func nodeWithLongHistory(t *testing.T) (*fakeNode, []string) {
	t.Helper()
	n := newFakeNode()
	var payloads []string
	for i := range 3 {
		payloads = append(payloads, `"`+strings.Repeat(fmt.Sprint(i), 300<<10)+`"`)
	}
	n.keys.put(t, "k1", payloads...)
	return n, payloads
}

func TestLongHistoryIsStreamedWithContentLength(t *testing.T) {
	t.Parallel()
	n, p := nodeWithLongHistory(t)
	s := httptest.NewServer(web.Public(n.Config))
	defer s.Close()
	resp, err := http.Get(s.URL + "/1/msg/get?k=k1&m=0&cb=f")
	if err != nil {
		t.Fatalf("GET messages: %v", err)
	}
	defer resp.Body.Close()
	got := readAll(t, resp.Body)
	want := fmt.Sprintf(`f({"data":{"msgs":[{"msg":%s,"mid":%d,"gid":0},{"msg":%s,"mid":%d,"gid":0},{"msg":%s,"mid":%d,"gid":0}]},"ret":0})`,
		p[0], firstID, p[1], firstID+4, p[2], firstID+8)
	if got != want || resp.ContentLength != int64(len(want)) {
		t.Errorf("GET messages = %d bytes, Content-Length %d, want %d bytes of three messages", len(got), resp.ContentLength, len(want))
	}
}

func TestLongHistoryIsPaddedIfMessageExpires(t *testing.T) {
	t.Parallel()
	n, p := nodeWithLongHistory(t)
	n.keys.beforeRange = func(reads int) {
		// The first three reads from the store computed the Content-Length, one for each message.
		if reads == 4 {
			n.keys.Delete(t.Context(), "k1", firstID)
			n.keys.put(t, "k1", `"new"`)
		}
	}
	w := doRequest(web.Public(n.Config), "GET", "/1/msg/get?k=k1&m=0", "")
	want := fmt.Sprintf(`{"data":{"msgs":[{"msg":%s,"mid":%d,"gid":0},{"msg":%s,"mid":%d,"gid":0}`, p[1], firstID+4, p[2], firstID+8)
	want += strings.Repeat(" ", len(fmt.Sprintf(`{"msg":%s,"mid":%d,"gid":0},`, p[0], firstID))) + `]},"ret":0}`
	wantResponse(t, w, "GET messages while one expires", 200, want)
}

func TestLongHistoryReportsFailureOfLaterPage(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.keys.put(t, "k1", "1", "2")
	n.keys.maxPerRange = 1
	n.keys.beforeRange = func(reads int) {
		if reads == 2 {
			n.keys.err = message.ErrUnavailable
		}
	}
	wantResponse(t, doRequest(web.Public(n.Config), "GET", "/1/msg/get?k=k1&m=0", ""), "GET messages", 200, `{"ret":65535}`)
}

func TestLongHistoryReportsGapInFirstPage(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.keys.stored["k1"] = []message.Message{{ID: 8, Prev: 4}, {ID: 12, Prev: 8}}
	n.keys.maxPerRange = 1
	if w := doRequest(web.Public(n.Config), "GET", "/1/msg/get?k=k1&m=0", ""); w.Header().Get("Gopush-Gap") == "" {
		t.Errorf("GET messages has the headers %v, want Gopush-Gap", w.Header())
	}
}

// messageProcess is a server of gopush-cluster that has one stored message.
type messageProcess struct{ web.LegacyMessages }

func (messageProcess) StoredID(id int64) int64 { return id }

func (messageProcess) ReadFromMessageProcesses(context.Context, string, int64) ([]message.Message, error) {
	return []message.Message{{ID: 4, Payload: []byte("1")}}, nil
}

func TestHistoryOfSharedStoreIncludesLegacyMessages(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.Excerpts, n.LegacyMessages = &fakeExcerpts{{Complete: true}}, messageProcess{}
	w := doRequest(web.Public(n.Config), "GET", "/1/msg/get?k=k1&m=0", "")
	wantResponse(t, w, "GET messages", 200, `{"data":{"msgs":[{"msg":1,"mid":4,"gid":0}]},"ret":0}`)
}

// renumberingProcess has stored each message under a lower ID than clients have received.
type renumberingProcess struct{ messageProcess }

func (renumberingProcess) StoredID(id int64) int64 { return id - 1 }

func TestHistoryBeginsAfterTheStoredID(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.LegacyMessages = renumberingProcess{}
	w := doRequest(web.Public(n.Config), "GET", "/1/msg/get?k=k1&m=4", "")
	wantResponse(t, w, "GET messages", 200, `{"data":{"msgs":[{"msg":1,"mid":4,"gid":0}]},"ret":0}`)
}

func TestCallerThatLeavesWhileHistoryWaitsIsNotLoggedAsError(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	n.ReserveRead = func(context.Context, fair.Address, string, int) (context.Context, func(), error) {
		leave()
		return nil, nil, ctx.Err()
	}
	web.Public(n.Config).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/1/msg/get?k=k1&m=0", nil))
	if log := n.log.String(); !strings.Contains(log, "reason=gone") {
		t.Errorf("logged %q, want the reason gone", log)
	}
}

func TestHistoryFailureAbortsResponse(t *testing.T) {
	t.Parallel()
	n, _ := nodeWithLongHistory(t)
	n.keys.beforeRange = func(reads int) {
		if reads == 6 {
			n.keys.err = message.ErrUnavailable
		}
	}
	s := httptest.NewServer(web.Public(n.Config))
	defer s.Close()
	resp, err := http.Get(s.URL + "/1/msg/get?k=k1&m=0")
	if err != nil {
		return // The connection was aborted before the headers were sent.
	}
	defer resp.Body.Close()
	if _, err := io.ReadAll(resp.Body); err == nil {
		t.Error("GET messages with a store that fails halfway = a whole answer, want it cut")
	}
}

// failingWriter is a ResponseWriter whose client has disconnected, so every write fails.
type failingWriter struct{ *httptest.ResponseRecorder }

func (failingWriter) Write([]byte) (int, error) { return 0, syscall.EPIPE }

// A caller that disconnects during the response is counted under the error code "gone", and is not
// logged as an error.
func TestDisconnectedCallerIsNotLoggedAsError(t *testing.T) {
	t.Parallel()
	n, _ := nodeWithLongHistory(t)
	reg, log := prometheus.NewRegistry(), new(bytes.Buffer)
	n.Metrics, n.Log = web.NewMetrics(reg), slog.New(slog.NewTextHandler(log, nil))
	for _, path := range []string{"/1/msg/get?k=k1&m=0", "/1/time/get"} {
		func() {
			defer func() {
				if p := recover(); p != http.ErrAbortHandler {
					t.Errorf("GET %s after the caller disconnected: %v, want the response aborted", path, p)
				}
			}()
			web.Public(n.Config).ServeHTTP(failingWriter{httptest.NewRecorder()}, httptest.NewRequest("GET", path, nil))
		}()
	}
	got := 0.0
	for name, count := range (&meteredNode{n, reg}).counts(t) {
		if strings.HasPrefix(name, "gopush_http_refused_total") && strings.Contains(name, `"gone"`) {
			got += count
		}
	}
	if got != 2 || log.Len() > 0 {
		t.Errorf("counted %v with reason gone, want 2; logged %q, want nothing", got, log)
	}
}

func TestSubscribeCanHijackConnection(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.Subscribe = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Errorf("Hijack on /sub: %v", err)
			return
		}
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"+r.URL.Query().Get("key"))
	})
	s := httptest.NewServer(web.Public(n.Config))
	defer s.Close()
	resp, err := http.Get(s.URL + "/sub?key=k1")
	if err != nil || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("GET /sub = %v, %v, want 101", resp, err)
	}
	defer resp.Body.Close()
	if got := readAll(t, resp.Body); got != "k1" {
		t.Errorf("GET /sub?key=k1: the handler wrote %q, want k1", got)
	}
}

// TestServerGetReturnsOwnerAddresses checks that the response has the addresses for the key, or the
// error code 1001 if there are no addresses.
func TestServerGetReturnsOwnerAddresses(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.Addresses = func(key string, p web.Protocol) []string {
		switch {
		case key == "k2" && p == web.TCP:
			return []string{"10.0.0.2:6969", "10.0.0.3:6969"}
		case key == "a b":
			return []string{"10.0.0.1:8090"}
		}
		return nil
	}
	h := web.Public(n.Config)
	for target, want := range map[string]string{
		"/1/server/get?k=k2&p=2":       `{"data":{"server":"10.0.0.2:6969"},"ret":0}`,
		"/2/server/get?k=k2&p=2":       `{"data":{"server":["10.0.0.2:6969","10.0.0.3:6969"]},"ret":0}`,
		"/2/server/get?k=a%20b&p=1":    `{"data":{"server":["10.0.0.1:8090"]},"ret":0}`,
		"/server/get?key=k2&proto=2":   `{"data":{"server":"10.0.0.2:6969"},"msg":"ok","ret":0}`,
		"/1/server/get?k=k2&p=1":       `{"ret":1001}`,
		"/2/server/get?k=k3&p=2":       `{"ret":1001}`,
		"/server/get?key=k3&proto=2":   `{"msg":"ok","ret":1001}`,
		"/1/server/get?k=k3&p=2&cb=f":  `f({"ret":1001})`,
		"/1/server/get?k=k2&p=9":       `{"ret":65534}`,
		"/1/server/get?k=&p=2":         `{"ret":65534}`,
		"/1/server/get?k=a%0Ab%20&p=2": `{"ret":65534}`,
	} {
		wantResponse(t, doRequest(h, "GET", target, ""), "GET "+target, http.StatusOK, want)
	}
}
