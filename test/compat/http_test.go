package compat

import (
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// expectCompatResponse checks the exact body of a response, and the headers that gopush-cluster
// clients need.
func expectCompatResponse(t *testing.T, a testkit.Response, want string) {
	t.Helper()
	if a.Status != http.StatusOK || a.Body != want {
		t.Errorf("answered %d %.300s, want %s", a.Status, a.Body, want)
	}
	wantType := testkit.JSONType
	if !strings.HasPrefix(want, "{") {
		wantType = testkit.JavaScriptType
	}
	if got := a.Header.Get("Content-Type"); got != wantType {
		t.Errorf("Content-Type is %s, want %s", got, wantType)
	}
	if got := a.Header.Get("Content-Length"); got != strconv.Itoa(len(a.Body)) {
		t.Errorf("Content-Length is %q of %d bytes", got, len(a.Body))
	}
}

// The responses to requests for a server address match those of gopush-cluster byte for byte.
func TestCompatServerAddresses(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--advertise-tcp", "tcp1.example:6969,tcp2.example:6969", "--advertise-ws", "ws.example:443")
	for _, tt := range []struct{ path, want string }{
		{"/1/server/get?k=K&p=1", `{"data":{"server":"ws.example:443"},"ret":0}`},
		{"/1/server/get?k=K&p=2", `{"data":{"server":"tcp1.example:6969"},"ret":0}`},
		{"/2/server/get?k=K&p=2", `{"data":{"server":["tcp1.example:6969","tcp2.example:6969"]},"ret":0}`},
		{"/1/server/get?p=2&k=%C5%BE%2F&x=y", `{"data":{"server":"tcp1.example:6969"},"ret":0}`},
		{"/server/get?key=K&proto=2", `{"data":{"server":"tcp1.example:6969"},"msg":"ok","ret":0}`},
		{"/1/server/get?k=K&p=1&cb=f", `f({"data":{"server":"ws.example:443"},"ret":0})`},
		{"/server/get?key=K&proto=1&callback=a.b%5B0%5D", `a.b[0]({"data":{"server":"ws.example:443"},"msg":"ok","ret":0})`},
		{"/1/server/get?k=&p=1&cb=f", `f({"ret":65534})`},
		{"/1/server/get?k=K", `{"ret":65534}`},
		{"/1/server/get?k=K&p=0", `{"ret":65534}`},
		{"/server/get?key=K", `{"msg":"ok","ret":65534}`},
		// This request uses the parameter names of the older path /server/get, which are invalid
		// here.
		{"/1/server/get?key=K&proto=1", `{"ret":65534}`},
	} {
		expectCompatResponse(t, testkit.DoHTTP(t, "GET", n.PublicURL(tt.path), ""), tt.want)
	}
}

// If no addresses are advertised, clients get the addresses of the public listeners.
func TestCompatDefaultServerAddresses(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--public", "127.0.0.1:0")
	for _, protocol := range []string{"1", "2"} {
		expectCompatResponse(t, testkit.DoHTTP(t, "GET", n.PublicURL("/2/server/get?k=K&p="+protocol), ""),
			fmt.Sprintf(`{"data":{"server":["%s","%s"]},"ret":0}`, n.Public[0], n.Public[1]))
	}
	begin := time.Now()
	for _, tt := range []struct{ path, format string }{
		{"/1/time/get", `{"data":{"timeid":%d},"ret":0}`},
		{"/1/time/get?cb=f", `f({"data":{"timeid":%d},"ret":0})`},
		{"/time/get", `{"data":{"timeid":%d},"msg":"ok","ret":0}`},
		{"/time/get?callback=$", `$({"data":{"timeid":%d},"msg":"ok","ret":0})`},
	} {
		a := testkit.DoHTTP(t, "GET", n.PublicURL(tt.path), "")
		var got int64
		if _, err := fmt.Sscanf(a.Body, tt.format, &got); err != nil {
			t.Errorf("%s is answered %s: %v", tt.path, a.Body, err)
		}
		expectCompatResponse(t, a, fmt.Sprintf(tt.format, got))
		if at := time.Unix(0, got*100); at.Before(begin.Add(-time.Second)) || at.After(time.Now()) {
			t.Errorf("%s answers the time %v at %v", tt.path, at, begin)
		}
	}
}

// Clients can fetch the messages that gopush-cluster backends push. The old and the new path each
// return their own format.
func TestCompatPushAndFetch(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	p := n.Subscribe("k", "", "1")
	for _, push := range []struct{ path, body string }{
		{"/1/admin/push/private?key=k&expire=600", ` {"a": "é"} `},
		{"/admin/push?key=k&expire=600", `"b"`},
		{"/1/admin/push/private?key=k&expire=0", `"live"`},
		{"/1/admin/push/private?key=k&expire=4294967295", `3`},
	} {
		expectCompatResponse(t, testkit.DoHTTP(t, "POST", n.AdminURL(push.path), push.body), `{"ret":0}`)
	}
	var ids []any
	for _, want := range []string{`{"a":"é"}`, `"b"`, `"live"`, `3`} {
		m := p.Next()
		if string(m.Msg) != want {
			t.Errorf("the subscriber got %s, want %s", m.Msg, want)
		}
		if want != `"live"` {
			ids = append(ids, m.ID)
		}
	}
	all := fmt.Sprintf(`{"msg":{"a":"é"},"mid":%d,"gid":0},{"msg":"b","mid":%d,"gid":0},{"msg":3,"mid":%d,"gid":0}`, ids...)
	old := fmt.Sprintf(`"{\"msg\":\" {\\\"a\\\": \\\"é\\\"} \",\"mid\":%d,\"gid\":0}","{\"msg\":\"\\\"b\\\"\",\"mid\":%d,\"gid\":0}","{\"msg\":\"3\",\"mid\":%d,\"gid\":0}"`, ids...)
	for _, tt := range []struct{ path, want string }{
		{"/1/msg/get?k=k&m=0", `{"data":{"msgs":[` + all + `]},"ret":0}`},
		{"/1/msg/get?k=k&m=-1", `{"data":{"msgs":[` + all + `]},"ret":0}`},
		{"/1/msg/get?k=k&m=0&cb=f", `f({"data":{"msgs":[` + all + `]},"ret":0})`},
		{fmt.Sprint("/1/msg/get?k=k&m=", ids[1]), fmt.Sprintf(`{"data":{"msgs":[{"msg":3,"mid":%d,"gid":0}]},"ret":0}`, ids[2])},
		{fmt.Sprint("/1/msg/get?k=k&m=", ids[2]), `{"ret":0}`},
		{fmt.Sprint("/1/msg/get?k=k&m=", int64(math.MaxInt64)), `{"ret":0}`},
		{"/1/msg/get?k=nobody&m=0", `{"ret":0}`},
		{"/msg/get?key=k&mid=0", `{"data":{"msgs":[` + old + `],"pmsgs":[]},"msg":"ok","ret":0}`},
		{"/msg/get?key=k&mid=0&callback=f", `f({"data":{"msgs":[` + old + `],"pmsgs":[]},"msg":"ok","ret":0})`},
		{fmt.Sprint("/msg/get?key=k&mid=", ids[2]), `{"msg":"ok","ret":0}`},
	} {
		expectCompatResponse(t, testkit.DoHTTP(t, "GET", n.PublicURL(tt.path), ""), tt.want)
	}
}

// One request pushes to many keys and lists the keys that failed. A key that is given twice
// receives the message once.
func TestCompatPushToManyKeys(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	const many = "/1/admin/push/mprivate?expire=600"
	a, b := n.Subscribe("a", "", "1"), n.Subscribe("b", "", "1")
	expectCompatResponse(t, testkit.DoHTTP(t, "POST", n.AdminURL(many), `{"m":"{\"n\": 1}","k":"a,b,a,,c"}`), `{"ret":0}`)
	long := strings.Repeat("k", 256)
	expectCompatResponse(t, testkit.DoHTTP(t, "POST", n.AdminURL(many), `{"m":"2","k":"a,`+long+`,b"}`), `{"data":{"fk":["`+long+`"]},"ret":0}`)
	for _, p := range []*testkit.RawConn{a, b} {
		for _, want := range []string{`{"n":1}`, "2"} {
			if m := p.Next(); string(m.Msg) != want {
				t.Errorf("got %s, want %s", m.Msg, want)
			}
		}
	}
	for key, stored := range map[string]int{"a": 2, "b": 2, "c": 1} {
		if got := len(n.StoredMessagesCompat(key)); got != stored {
			t.Errorf("%s has %d messages, want %d", key, got, stored)
		}
	}
	var keys []string
	for i := range 3000 {
		keys = append(keys, fmt.Sprint("device", i))
	}
	expectCompatResponse(t, testkit.DoHTTP(t, "POST", n.AdminURL(many), `{"m":"3","k":"`+strings.Join(keys, ",")+`"}`), `{"ret":0}`)
	n.ExpectInfo("device0", 1, 0)
	n.ExpectInfo("device2999", 1, 0)
}

// gopush-cluster backends can delete all messages of a key. The key's connections stay open.
func TestCompatDelete(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for _, path := range []string{"/1/admin/msg/del", "/admin/msg/clean"} {
		n.Push("a%20b", "1", "?expire=60")
		n.Push("other", "1", "?expire=60")
		p := n.Subscribe("a b", "", "1")
		expectCompatResponse(t, testkit.DoHTTP(t, "POST", n.AdminURL(path), "key=a+b", "Content-Type", "application/x-www-form-urlencoded"), `{"ret":0}`)
		n.ExpectInfo("a b", 0, 1)
		testkit.ExpectNoPending(t, n, p, "a%20b")
		p.Close()
		testkit.Eventually(t, "the subscriber has disconnected", func() bool { return n.MetricValue("gopush_keys_subscribed") == 0 })
	}
	n.ExpectInfo("other", 2, 0)
}

// A message with expire=S is kept for at least S and at most S+1 seconds.
func TestCompatExpire(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	begin := time.Now()
	expectCompatResponse(t, testkit.DoHTTP(t, "POST", n.AdminURL("/1/admin/push/private?key=k&expire=2"), "1"), `{"ret":0}`)
	pushed := time.Now()
	testkit.Eventually(t, "the message expires", func() bool {
		asked := time.Now()
		gone := len(n.StoredMessagesCompat("k")) == 0
		if gone && time.Since(begin) < 2*time.Second {
			t.Errorf("expired %v after a push with expire=2", time.Since(begin))
		}
		if !gone && asked.Sub(pushed) > 3*time.Second {
			t.Fatalf("still stored %v after a push with expire=2", asked.Sub(pushed))
		}
		return gone
	})
}
