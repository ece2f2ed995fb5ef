package node

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// oddKeys lists keys that are awkward in a URL path, each with its form in the path.
var oddKeys = []struct{ name, path, key string }{
	{"an escaped slash", "a%2Fb", "a/b"},
	{"a slash at both ends", "%2fa%2F", "/a/"},
	{"a dot", ".", "."},
	{"two dots", "..", ".."},
	{"an escaped dot", "%2E", "."},
	{"two escaped dots", "%2e%2E", ".."},
	{"an escaped percent sign", "%252F", "%2F"},
	{"a space", "a%20b", "a b"},
	{"a plus", "a+b", "a+b"},
	{"a semicolon and a question mark", "a;b%3Fc", "a;b?c"},
	{"other scripts", "%C5%BE馬🐎", "ž馬🐎"},
}

// Any key can appear in a path if it is percent-encoded. This works for pushing, key information,
// reading, deleting and kicking.
func TestV1KeysInPaths(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for _, tt := range oddKeys {
		t.Run(tt.name, func(t *testing.T) {
			n := n.WithT(t)
			p, other := n.Subscribe(tt.key, "", "1"), n.Subscribe("other", "", "1")
			if got, want := rawAdminRequest(n, "POST", "/v1/push/"+tt.path+"?expire=60", `"hello"`), `"stored":true,"subscribers":1}`; !strings.HasSuffix(got, want) {
				t.Fatalf("a push to %s is answered %s, want …%s", tt.path, got, want)
			}
			if m := p.Next(); string(m.Msg) != `"hello"` {
				t.Errorf("the subscriber of %q got %s", tt.key, m.Msg)
			}
			var info struct {
				Key                 string
				Subscribers, Stored int
			}
			if got := rawAdminRequest(n, "GET", "/v1/keys/"+tt.path, ""); json.Unmarshal([]byte(got), &info) != nil || info.Key != tt.key || info.Subscribers != 1 || info.Stored != 1 {
				t.Errorf("info of %s: %s, want 1 subscriber and 1 message of %q", tt.path, got, tt.key)
			}
			if got := rawAdminRequest(n, "GET", "/v1/keys/"+tt.path+"/messages", ""); !strings.Contains(got, `"payload":"hello"`) {
				t.Errorf("messages of %s: %s", tt.path, got)
			}
			if got := rawAdminRequest(n, "DELETE", "/v1/keys/"+tt.path+"/messages", ""); got != `{"deleted":1}` {
				t.Errorf("delete of %s: %s", tt.path, got)
			}
			if got := rawAdminRequest(n, "DELETE", "/v1/keys/"+tt.path+"/connections", ""); got != `{"closed":1}` {
				t.Errorf("kick of %s: %s", tt.path, got)
			}
			p.ExpectEnd("")
			testkit.ExpectNoPending(t, n, other, "other")
		})
	}
}

// rawAdminRequest sends a request to the admin listener without normalizing the path, and returns
// the response body.
func rawAdminRequest(n *testkit.Node, method, path, body string) string {
	n.T.Helper()
	p := testkit.Dial(n.T, n.Admin[0])
	defer p.Close()
	resp, answer := p.RoundTrip(fmt.Sprintf("%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", method, path, len(body), body))
	if resp.StatusCode != http.StatusOK {
		n.T.Fatalf("%s %s: %s %s", method, path, resp.Status, answer)
	}
	return answer
}

// pushResult is the response to a single push, or one result in the response to a batch.
type pushResult struct {
	Key         string
	ID          string
	Stored      bool
	Subscribers int
	Error       *struct{ Code, Message string }
}

// A payload may be any bytes. The response to a push has the message ID, whether the message was
// stored, and the number of subscribers.
func TestV1Push(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--default-expire", "2d")
	tests := []struct{ name, payload, query, wantMsg string }{
		{"JSON", `{"a":[1,2]}`, "", `{"a":[1,2]}`},
		{"a text", "hello", "?expire=60", `"hello"`},
		{"nothing", "", "", `""`},
		{"bytes", "\x00\xff\xfe", "", `"\u0000��"`},
		{"unstored", "1", "?expire=0", "1"},
		{"kept for ever", "2", "?expire=4294967295", "2"},
		{"as large as may be", strings.Repeat("x", 1<<20), "", ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			n, key := n.WithT(t), url.PathEscape(tt.name)
			p := n.Subscribe(tt.name, "", "1")
			got := testkit.ParseJSON[pushResult](t, testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/"+key+tt.query), tt.payload))
			m, stored := p.Next(), tt.query != "?expire=0"
			if want := fmt.Sprintf("%d-%d", m.ID/10000, m.ID%10000); got.ID != want || got.Stored != stored || got.Subscribers != 1 {
				t.Errorf("answered %+v, want id %s, stored %v and 1 subscriber", got, want, stored)
			}
			if tt.wantMsg != "" && string(m.Msg) != tt.wantMsg {
				t.Errorf("the subscriber got %s, want %s", m.Msg, tt.wantMsg)
			}
			if stored {
				expectListed(n, tt.name, tt.payload, got.ID)
			}
		})
	}
	p := n.History("JSON", "")
	if expires, err := time.Parse(time.RFC3339, p.Messages[0].Expires); err != nil || time.Until(expires) < 47*time.Hour || time.Until(expires) > 48*time.Hour {
		t.Errorf("with default_expire = 2d a message expires at %q", p.Messages[0].Expires)
	}
}

// expectListed checks the only stored message of key. It reads the message as a program that
// ignores the field "text" does: JSON appears as JSON, and any other payload as base64.
func expectListed(n *testkit.Node, key, payload, id string) {
	n.T.Helper()
	p := n.History(key, "")
	if len(p.Messages) != 1 || p.Messages[0].ID != id {
		n.T.Fatalf("%d messages are stored, want the one with id %s", len(p.Messages), id)
	}
	got := string(p.Messages[0].Payload)
	if got == "" {
		decoded, err := base64.StdEncoding.DecodeString(p.Messages[0].Base64)
		if err != nil {
			n.T.Fatal(err)
		}
		got = string(decoded)
	}
	if got != payload {
		n.T.Errorf("stored is %.100q, pushed was %.100q", got, payload)
	}
}

// One request can push many messages to many keys, and gets a result for each. After a message
// fails, later messages for the same key are skipped, but those for other keys are not.
func TestV1PushMany(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-message-bytes", "100")
	a, b := n.Subscribe("a", "", "1"), n.Subscribe("b", "", "1")
	large := strings.Repeat("x", 101)
	got := testkit.ParseJSON[struct{ Results []pushResult }](t, testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push"), `{"messages":[
		{"key":"a","payload":{"n":1},"expire":60},
		{"keys":["a","b"],"base64":"aGVsbG8="},
		{"key":"b","base64":"aGVsbG8="},
		{"key":"a","payload":"`+large+`"},
		{"key":"a","payload":2},
		{"key":"b","payload":3,"expire":0},
		{"keys":["bad\u0000key","c"],"payload":4},
		{"key":"a","payload":5}
	]}`)).Results
	want := []struct{ key, code string }{
		{"a", ""},
		{"a", ""},
		{"b", ""},
		{"b", ""},
		{"a", "too_large"},
		{"a", "skipped"},
		{"b", ""},
		{"bad\x00key", "bad_key"},
		{"c", ""},
		{"a", "skipped"},
	}
	if len(got) != len(want) {
		t.Fatalf("%d results, want %d: %+v", len(got), len(want), got)
	}
	for i, w := range want {
		code := ""
		if got[i].Error != nil {
			code = got[i].Error.Code
		}
		if got[i].Key != w.key || code != w.code || (code == "") != (got[i].ID != "") {
			t.Errorf("result %d is %+v (%q), want key %q and error %q", i, got[i], code, w.key, w.code)
		}
	}
	if got[6].Stored || !got[0].Stored || got[0].Subscribers != 1 || got[8].Subscribers != 0 {
		t.Errorf("results %+v, want b's last not stored, a with a subscriber, c without", got)
	}
	for p, msgs := range map[*testkit.RawConn][]string{a: {`{"n":1}`, `"hello"`}, b: {`"hello"`, `"hello"`, "3"}} {
		for _, want := range msgs {
			if m := p.Next(); string(m.Msg) != want {
				t.Errorf("got %s, want %s", m.Msg, want)
			}
		}
	}
	n.ExpectInfo("a", 2, 1)
	n.ExpectInfo("b", 2, 1)
	n.ExpectInfo("c", 1, 0)
}

// The stored messages of a key can be read in pages from either end, and deleted by ID or all at
// once.
func TestV1History(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	n.PushBatch("k", 25)
	var all []string
	for after, pages := "", 0; pages == 0 || after != ""; pages++ {
		p := n.History("k", "limit=10&after="+orZero(after))
		all, after = append(all, p.IDs()...), p.Next
		if want := []int{10, 10, 5}[pages]; len(p.Messages) != want {
			t.Fatalf("page %d has %d messages, want %d", pages, len(p.Messages), want)
		}
	}
	tests := []struct {
		query    string
		from, to int // the expected messages, as a range of indexes; reversed if from > to
	}{
		{"", 0, 25},
		{"limit=3", 0, 3},
		{"limit=1000", 0, 25},
		{"after=" + all[9], 10, 25},
		{"after=" + all[9] + "&before=" + all[12], 10, 12},
		{"before=" + all[2], 0, 2},
		{"before=" + all[0], 0, 0},
		{"after=" + all[24], 25, 25},
		{"reverse=1&limit=4", 25, 21},
		{"reverse=true&before=" + all[21] + "&limit=4", 21, 17},
		{"reverse=1&after=" + all[21], 25, 22},
	}
	for _, tt := range tests {
		if got, want := n.History("k", tt.query).IDs(), sliceOrReverse(all, tt.from, tt.to); strings.Join(got, " ") != strings.Join(want, " ") {
			t.Errorf("messages?%s are %v, want %v", tt.query, got, want)
		}
	}
	if p := n.History("k", "reverse=1&limit=4"); p.Next != all[21] {
		t.Errorf("next of the newest 4 is %q, want %q: before it is more", p.Next, all[21])
	}
	for _, step := range []struct {
		query, want string
		left        int
	}{
		{"?id=" + all[0] + "&id=" + all[24] + "&id=1-0", `{"deleted":2}`, 23},
		{"?id=" + all[0], `{"deleted":0}`, 23},
		{"", `{"deleted":23}`, 0},
		{"", `{"deleted":0}`, 0},
	} {
		if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/messages"+step.query), ""); a.Body != step.want {
			t.Errorf("delete %s answered %d %s, want %s", step.query, a.Status, a.Body, step.want)
		}
		n.ExpectInfo("k", step.left, 0)
	}
	if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), ""); !strings.Contains(a.Body, `"last":"`+all[24]+`"`) {
		t.Errorf("info after all was deleted is %s, want the last id still known", a.Body)
	}
}

func orZero(after string) string {
	if after == "" {
		return "0"
	}
	return after
}

// sliceOrReverse returns all[from:to], or all[to:from] reversed if from is greater than to.
func sliceOrReverse(all []string, from, to int) (some []string) {
	for ; from < to; from++ {
		some = append(some, all[from])
	}
	for ; from > to; from-- {
		some = append(some, all[from-1])
	}
	return some
}

// A kick (a request to disconnect the subscribers of a key) closes the key's connections in every
// protocol, and no other connections. The clients may reconnect.
func TestV1Kick(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		var resp []*testkit.RawConn
		var web []*testkit.WSConn
		for range 3 {
			resp = append(resp, n.Subscribe("k"))
			web = append(web, n.SubscribeWS("k", ""))
		}
		other := n.Subscribe("other", "", "1")
		n.ExpectInfo("k", 0, 6)
		if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/connections"), ""); a.Body != `{"closed":6}` {
			t.Errorf("kick answered %d %s, want 6 closed", a.Status, a.Body)
		}
		for i := range resp {
			resp[i].ExpectEnd("")
			web[i].ExpectClose(1008)
			resp[i].Close()
			web[i].Close()
		}
		n.ExpectClosed("kicked", 6)
		if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/connections"), ""); a.Body != `{"closed":0}` {
			t.Errorf("a second kick answered %d %s, want 0 closed", a.Status, a.Body)
		}
		n.Subscribe("k")
		n.ExpectInfo("k", 0, 1)
		testkit.ExpectNoPending(t, n, other, "other")
	})
}
