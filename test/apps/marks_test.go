package apps

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// summarizeInbox returns a page of any protocol in the form "3 2r 1a … UNREAD/UNSEEN". Each number
// is a payload, "r" means read, "a" means archived, and the dots stand for a next page.
func summarizeInbox(t *testing.T, body string) (text string) {
	t.Helper()
	var page struct {
		Messages []struct {
			Payload, Data  json.RawMessage
			Read, Archived bool
		}
		Next           string
		Unread, Unseen int
		MutedUntil     string `json:"muted_until"`
	}
	if err := json.Unmarshal([]byte(body), &page); err != nil || !strings.Contains(body, `"unseen":`) {
		t.Fatalf("the answer is %s, want an inbox", body)
	}
	when := func(ok bool, s string) string { return map[bool]string{true: s}[ok] }
	for _, m := range page.Messages {
		text += fmt.Sprintf("%.8s%.8s%s%s ", string(m.Payload), string(m.Data), when(m.Read, "r"), when(m.Archived, "a"))
	}
	return strings.TrimSpace(fmt.Sprintf("%s%s%d/%d %s", text, when(page.Next != "", "… "), page.Unread, page.Unseen, page.MutedUntil))
}

// expectInbox posts a change, or gets a page if body is empty, and checks the summary of the answer.
func expectInbox(t *testing.T, url, body, want string) {
	t.Helper()
	method := "POST"
	if body == "" {
		method = "GET"
	}
	if got := summarizeInbox(t, testkit.DoHTTP(t, method, url, body).Body); got != want {
		t.Fatalf("%s %s %s: the inbox is %q, want %q", method, url, body, got, want)
	}
}

func inboxURL(n *testkit.Node, key, user string) string {
	return n.AdminURL("/v1/keys/" + key + "/inbox?user=" + user)
}

func markBody(mark string, ids ...string) string {
	return fmt.Sprintf(`{"mark":%q,"ids":["%s"]}`, mark, strings.Join(ids, `","`))
}

// call sends an RPC about the key "k". The data is an object with further members.
func (c *inboxClient) call(method, data string) string {
	c.T.Helper()
	c.Send(c.Command("rpc", `{"method":%q,"data":{"key":"k",%s}`, method, data[1:]))
	return c.next()
}

func (c *inboxClient) expectInbox(method, data, want string) {
	c.T.Helper()
	if got := summarizeInbox(c.T, c.call(method, data)); got != want {
		c.T.Fatalf("%s %s: the inbox is %q, want %q", method, data, got, want)
	}
}

func TestMarksOnOneNode(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags()...)
	checkMarks(t, n, n)
}

func TestMarksAcrossNodes(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: userNodeFlags()})
	// Notices are not repeated, so they need the link from the start.
	testkit.Eventually(t, "the nodes are linked", func() bool { return strings.Count(callAPI(c.Members[0].Node, "/info", "{}"), `"uid"`) == 2 })
	checkMarks(t, c.Members[0].Node, c.Members[1].Node)
}

func checkMarks(t *testing.T, n, other *testkit.Node) {
	ids, token := pushForReceipts(n, "k", 5), signUserJWT(t, "ann")
	own, backend := n.PublicURL("/v1/inbox/k?token="+token), inboxURL(other, "k", "ann")
	laptop, phone := connectInbox(t, n, token, "{}"), connectInbox(t, other, token, "{}", "k")
	bob := connectInbox(t, other, signUserJWT(t, "bob"), "{}", "k")
	expectNotice := func(marker, seen, unread, unseen int, rest string) {
		t.Helper()
		phone.expect(fmt.Sprintf(`{"read":{"key":"k","id":%q,"unread":%d,"seen":%q,"unseen":%d%s}}`, ids[marker], unread, ids[seen], unseen, rest))
	}
	members := func(body string) string { return "," + strings.Trim(body, "{}") }

	expectInbox(t, own, "", "5 4 3 2 1 5/5")
	expectInbox(t, own, markBody("read", ids[3], "1-0"), "4/4")
	expectNotice(0, 0, 4, 4, members(markBody("read", ids[3])))
	laptop.expectInbox("gopush.mark", markBody("archived", ids[2]), "3/3")
	expectNotice(0, 0, 3, 3, members(markBody("archived", ids[2])))
	expectInbox(t, backend, `{"seen":"`+ids[4]+`"}`, "3/1")
	expectNotice(0, 4, 3, 1, "")

	expectInbox(t, own+"&limit=2", "", "5 4 … 3/1")
	expectInbox(t, own+"&limit=2&before="+ids[4], "", "3r 1 3/1")
	expectInbox(t, backend+"&view=archived", "", "2a 3/1")
	expectInbox(t, own+"&id="+ids[2]+"&id="+ids[3], "", "3r 2a 3/1")
	laptop.expectInbox("gopush.inbox", `{"view":"unread"}`, "5 4 1 3/1")
	laptop.expectUnread(keysBody("k"), countsBody(countRow("k", "0-0", 3)))
	expectUnreadOfReceipts(n, "k", "", "ann/+3")
	bob.expectInbox("gopush.inbox", `{"view":"all"}`, "5 4 3 2 1 5/5") // Bob has got no notice.

	expectAckAnswer(t, callAckRoute(n, "POST", "k?id="+ids[5], token), ids[5], 0)
	expectNotice(5, 4, 0, 0, "")
	phone.expectInbox("gopush.mark", markBody("unread", ids[1]), "1/0") // The caller gets no notice.
	expectAckAnswer(t, callAckRoute(n, "POST", "k?id="+ids[5], token), ids[5], 0)
	expectNotice(5, 4, 0, 0, members(markBody("read", ids[1])))

	expectInbox(t, own, `{"mute":"2100-01-01T08:00:00+01:00"}`, "0/0 2100-01-01T07:00:00Z")
	expectNotice(5, 4, 0, 0, `,"muted_until":"2100-01-01T07:00:00Z"`)
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/receipts?user=ann"), "")
	expectInbox(t, backend, "", "5 4 3 2 1 5/5")
}

func TestInboxRefusesBadRequests(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags("--namespace", `{"prefix":"live:","subscribe":"users","history":"off"}`)...)
	token := signUserJWT(t, "ann")
	own, c := n.PublicURL("/v1/inbox/k?token="+token), connectInbox(t, n, token, "{}")
	for _, query := range []string{"view=new", "limit=101", "limit=-1", "limit=", "before=", "id=x", "user=bob", strings.Repeat("id=4&", 101)} {
		expectAckRefused(t, testkit.DoHTTP(t, "GET", own+"&"+query, ""), http.StatusBadRequest, "bad_parameter")
	}
	for _, body := range []string{
		`{"mark":"read"}`, `{"ids":[4]}`, markBody("un", "4"), markBody("read", "x"), `{"mark":"read","ids":[null]}`, `{"seen":-4}`,
		`{"mute":null}`, `{"mute":60}`, `{"mute":"2100-01-01T08:00:00"}`, `{"mute":true,"user":"bob"}`,
	} {
		expectAckRefused(t, testkit.DoHTTP(t, "POST", own, body), http.StatusBadRequest, "bad_body")
		if got := c.call("gopush.mark", body); got != "error 107" {
			t.Errorf("gopush.mark %s: %s, want error 107", body, got)
		}
	}
	expectAckRefused(t, testkit.DoHTTP(t, "POST", own, `{"seen":"9000000000000-0"}`), http.StatusBadRequest, "bad_id")
	expectAckRefused(t, testkit.DoHTTP(t, "GET", inboxURL(n, "k", ""), ""), http.StatusBadRequest, "bad_user")
	expectAckRefused(t, testkit.DoHTTP(t, "GET", n.PublicURL("/v1/inbox/k"), ""), http.StatusForbidden, "anonymous")

	live := n.PublicURL("/v1/inbox/live:1?token=" + token)
	expectAckRefused(t, testkit.DoHTTP(t, "GET", live, ""), http.StatusForbidden, "token")
	expectInbox(t, live, `{"mute":"9999-12-31T23:59:59-12:00"}`, "0/0 9999-12-31T23:59:59Z")
}

// Each of these bytes takes six bytes in JSON.
func TestInboxPageFitsIntoTheOutputOfAConnection(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags("--max-pending-bytes", "262144")...)
	for range 3 {
		n.Push("k", strings.Repeat("\x01", 20_000), "")
	}
	connectInbox(t, n, signUserJWT(t, "ann"), "{}").expectInbox("gopush.inbox", `{"limit":3}`, `"\u0001\ "\u0001\ … 3/3`)
}
