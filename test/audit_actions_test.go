package test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// auditList is the response of GET /v1/audit.
type auditList struct {
	Entries []struct {
		Time                              time.Time
		Node, By, Address, Action, Reason string
		Keys, Messages                    []string
		Result                            json.RawMessage
	}
	Next    string
	Missing []string
}

// auditPage returns the page of the audit log that query selects.
func (n *node) auditPage(query string) (list auditList) {
	n.t.Helper()
	a := doHTTP(n.t, "GET", n.adminURL("/v1/audit"+query), "")
	if err := json.Unmarshal([]byte(a.body), &list); a.status != http.StatusOK || err != nil {
		n.t.Fatalf("GET /v1/audit%s answers %d %s", query, a.status, a.body)
	}
	return list
}

// auditActions reads all pages of the audit log and returns each action with its keys, newest
// first.
func (n *node) auditActions(query string) (all []string) {
	n.t.Helper()
	for after := ""; ; {
		page := n.auditPage("?" + query + after)
		for _, e := range page.Entries {
			all = append(all, strings.Join(append([]string{e.Action}, e.Keys...), " "))
		}
		if page.Next == "" {
			return all
		}
		after = "&after=" + url.QueryEscape(page.Next)
	}
}

// The audit log records destructive actions from every protocol, with the reason that the
// administrator gave. It survives kill -9 and a damaged end of its file.
func TestAuditLogSurvivesKill(t *testing.T) {
	t.Parallel()
	flags := []string{"--node", "n-1", "--api-keys", "ops:" + adminSecret, "--auth", "token", "--legacy-rpc", "on"}
	n := startNode(t, flags...)
	const reason = "<b>\x1b[2J\"\n\u202e"
	delete := func(path string) {
		t.Helper()
		if a := doHTTP(t, "DELETE", n.adminURL(path), "", "X-API-Key", adminSecret); a.status != 200 {
			t.Fatalf("DELETE %s answers %d %s", path, a.status, a.body)
		}
	}
	n.push("a", "1", "")
	id := strings.Split(doHTTP(t, "GET", n.adminURL("/v1/keys/a"), "").body, `"`)[9]
	delete("/v1/keys/a/messages?id=" + id + "&reason=" + url.QueryEscape(reason))
	delete("/v1/keys/a/connections?reason=x")
	delete("/v1/keys/b/tokens")
	delete("/v1/connections/n-1-zz?reason=y")
	p := dial(t, n.admin[0])
	p.send(encodeCommand("DEL", "b", "a"))
	p.expect(":1\r\n")
	ret := 0
	dialRPC(t, n.admin[0]).expectCall("MessageRPC.DelPrivate", "a", &ret, "")
	want := []string{"delete messages a", "del b a", "disconnect a client", "revoke tokens b", "disconnect clients a", "delete messages a"}
	if got := n.auditActions("limit=4"); !slices.Equal(got, want) {
		t.Errorf("the audit log has %q, want %q", got, want)
	}

	n.kill()
	file := filepath.Join(n.dir, "data", "audit.jsonl")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, file, append(text, `{"time":"2026-`...))
	n = startNodeIn(t, n.dir, flags...)
	delete("/v1/keys/c/messages")
	if got := n.auditActions("limit=1000"); !slices.Equal(got, append([]string{"delete messages c"}, want...)) {
		t.Errorf("after a restart the audit log has %q, want that and before it %q", got, want)
	}
	if got := n.auditActions("key=b"); !slices.Equal(got, []string{"del b a", "revoke tokens b"}) {
		t.Errorf("of key b the audit log has %q", got)
	}
	all := n.auditPage("").Entries
	first := all[len(all)-1]
	if first.By != "ops" || first.Node != "n-1" || first.Reason != reason || !slices.Equal(first.Messages, []string{id}) || string(first.Result) != `{"deleted":1}` ||
		!strings.HasPrefix(first.Address, "127.0.0.1:") || time.Since(first.Time) > time.Hour {
		t.Errorf("the first entry is %+v", first)
	}

	out, errs, code := runCommand(t, "", "audit", "--admin", n.admin[0], "a")
	if code != 0 || strings.ContainsAny(out, "\x1b\u202e") || strings.Count(out, "\n") != 5 || !strings.Contains(out, `<b>\x1b[2J"\n\u202e`) || !strings.Contains(out, "deleted: 1\n") || errs != "" {
		t.Errorf("gopush audit exits with %d and prints\n%s%s", code, out, errs)
	}
	for _, query := range []string{"?after=x", "?limit=0", "?what=1"} {
		if a := doHTTP(t, "GET", n.adminURL("/v1/audit"+query), ""); a.status != http.StatusBadRequest {
			t.Errorf("GET /v1/audit%s answers %d %s, want 400", query, a.status, a.body)
		}
	}
	if a := doHTTP(t, "DELETE", n.adminURL("/v1/keys/a/messages?reason="+strings.Repeat("x", 1001)), ""); a.status != http.StatusBadRequest || !strings.Contains(a.body, "1000 bytes") {
		t.Errorf("a reason that is too long is answered %d %s", a.status, a.body)
	}
}

// Every node returns the audit entries of the whole cluster, and lists the nodes that do not
// respond.
func TestAuditLogCoversCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{idle: true})
	for _, m := range c.members {
		m.flags = []string{"--data", t.TempDir()}
	}
	c.startAll()
	var want []string
	for i := range 6 {
		key := fmt.Sprint("k", i)
		if a := doHTTP(t, "DELETE", c.members[i%3].adminURL("/v1/keys/"+key+"/messages"), ""); a.status != 200 {
			t.Fatalf("DELETE answers %d %s", a.status, a.body)
		}
		want = append([]string{"delete messages " + key}, want...)
	}
	for _, m := range c.members {
		if got := m.auditActions("limit=4"); !slices.Equal(got, want) {
			t.Errorf("%s has %q, want %q", m.name, got, want)
		}
	}
	c.members[1].kill()
	c.members[1].start()
	c.awaitRing(c.members...)
	if got := c.members[1].auditActions(""); !slices.Equal(got, want) {
		t.Errorf("after a restart n2 has %q, want %q", got, want)
	}
	c.members[2].kill()
	left := c.members[0].auditPage("")
	if len(left.Entries) != 4 || !slices.Equal(left.Missing, []string{"n3"}) {
		t.Errorf("without n3 there are %d entries, missing %v; want 4, and n3 missing", len(left.Entries), left.Missing)
	}
}
