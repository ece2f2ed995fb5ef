package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The connection list includes the clients of every protocol. A read-only API key may read the
// list. Closing a connection needs full rights and is logged.
func TestConnectionListCoversEveryProtocol(t *testing.T) {
	const full, reads = "a-secret-of-shop", "a-secret-of-watch"
	n := testkit.StartNode(t, "--node", "n-1", "--api-keys-on-loopback", "--api-keys", "shop:"+full, "--api-keys-read", "watch:"+reads)
	const awkward = "<b>\u202e"
	tcp := n.Subscribe("tcp")
	n.SubscribeWS("web", "&ver=1")
	n.Subscribe(awkward)
	reader := testkit.Dial(t, n.Public[0])
	reader.Send("*3\r\n$9\r\nSUBSCRIBE\r\n$1\r\na\r\n$1\r\nb\r\n")
	reader.Expect("*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nb\r\n:2\r\n")
	events, err := http.Get(n.PublicURL("/v1/sub/events"))
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()

	all := n.Connections("", reads)
	want := awkward + " tcp, a+b redis, events stream, tcp tcp, web websocket"
	if got := all.Summary(); got != want || all.Next != "" || len(all.Missing) != 0 {
		t.Errorf("connections are %q, want %q, and nothing more: %+v", got, want, all)
	}
	// A client can read its reply before the node has noticed that the write is complete.
	testkit.Eventually(t, "no connection is slow", func() bool {
		return len(n.Connections("?show=slow", reads).Connections) == 0
	})
	for query, want := range map[string]string{
		"?speaks=redis": "a+b redis", "?key=b": "a+b redis", "?node=n-2": "", "?address=192.0.2.0/24": "",
		"?address=" + url.QueryEscape(tcp.LocalAddr().String()): "tcp tcp",
	} {
		list := n.Connections(query, reads)
		if got := list.Summary(); got != want {
			t.Errorf("connections%s are %q, want %q", query, got, want)
		}
	}
	for _, query := range []string{"?speaks=morse", "?limit=0", "?limit=1001", "?address=here", "?show=fast", "?sort=name", "?after=x", "?what=1"} {
		if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/connections"+query), "", "X-API-Key", full); a.Status != http.StatusBadRequest || !strings.Contains(a.Body, "bad_parameter") {
			t.Errorf("GET /v1/connections%s answers %d %s, want bad_parameter", query, a.Status, a.Body)
		}
	}

	out, errs, code := testkit.RunCommand(t, "", "connections", "--admin", n.Admin[0], "--api-key", reads)
	if code != 0 || strings.ContainsAny(out, "\x1b\u202e") || !strings.Contains(out, `<b>\u202e`) || !strings.Contains(out, "a, b ") {
		t.Errorf("gopush connections exits with %d and prints\n%q\n%s", code, out, errs)
	}

	id := n.Connections("?key=tcp", reads).Connections[0].ID
	for _, key := range []string{"", "wrong-secret-of-it", reads} {
		if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/connections/"+id), "", "X-API-Key", key); a.Status != 401 && a.Status != 403 {
			t.Errorf("DELETE with the API key %q answers %d %s, want a refusal", key, a.Status, a.Body)
		}
	}
	for _, key := range []string{"", "wrong-secret-of-it"} {
		if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/connections"), "", "X-API-Key", key); a.Status != http.StatusUnauthorized {
			t.Errorf("GET with the API key %q answers %d %s, want 401", key, a.Status, a.Body)
		}
	}
	for _, closed := range []int{1, 0} {
		a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/connections/"+id), "", "X-API-Key", full)
		if want := fmt.Sprintf(`{"closed":%d}`, closed); a.Body != want {
			t.Errorf("DELETE answers %d %s, want %s", a.Status, a.Body, want)
		}
		tcp.ExpectEnd("")
	}
	if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/audit?key=tcp"), "", "X-API-Key", full); !strings.Contains(a.Body, `"action":"disconnect a client","keys":["tcp"]`) {
		t.Errorf("the audit log has no client of the key tcp that was disconnected: %s", a.Body)
	}
	n.AwaitLog("done by an administrator", id, "by=shop")
}
