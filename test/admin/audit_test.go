package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// The audit log records destructive actions from every protocol, with the reason that the
// administrator gave. It survives kill -9 and a damaged end of its file.
func TestAuditLogSurvivesKill(t *testing.T) {
	t.Parallel()
	flags := []string{"--node", "n-1", "--api-keys", "ops:" + testkit.AdminSecret, "--auth", "token", "--legacy-rpc", "on"}
	n := testkit.StartNode(t, flags...)
	const reason = "<b>\x1b[2J\"\n\u202e"
	delete := func(path string) {
		t.Helper()
		if a := testkit.DoHTTP(t, "DELETE", n.AdminURL(path), "", "X-API-Key", testkit.AdminSecret); a.Status != 200 {
			t.Fatalf("DELETE %s answers %d %s", path, a.Status, a.Body)
		}
	}
	n.Push("a", "1", "")
	id := strings.Split(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/a"), "").Body, `"`)[9]
	delete("/v1/keys/a/messages?id=" + id + "&reason=" + url.QueryEscape(reason))
	delete("/v1/keys/a/connections?reason=x")
	delete("/v1/keys/b/tokens")
	delete("/v1/connections/n-1-zz?reason=y")
	p := testkit.Dial(t, n.Admin[0])
	p.Send(testkit.EncodeCommand("DEL", "b", "a"))
	p.Expect(":1\r\n")
	ret := 0
	testkit.DialRPC(t, n.Admin[0]).ExpectCall("MessageRPC.DelPrivate", "a", &ret, "")
	want := []string{"delete messages a", "del b a", "disconnect a client", "revoke tokens b", "disconnect clients a", "delete messages a"}
	if got := n.AuditActions("limit=4"); !slices.Equal(got, want) {
		t.Errorf("the audit log has %q, want %q", got, want)
	}

	n.Kill()
	file := filepath.Join(n.Dir, "data", "audit.jsonl")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	testkit.WriteFile(t, file, append(text, `{"time":"2026-`...))
	n = testkit.StartNodeIn(t, n.Dir, flags...)
	delete("/v1/keys/c/messages")
	if got := n.AuditActions("limit=1000"); !slices.Equal(got, append([]string{"delete messages c"}, want...)) {
		t.Errorf("after a restart the audit log has %q, want that and before it %q", got, want)
	}
	if got := n.AuditActions("key=b"); !slices.Equal(got, []string{"del b a", "revoke tokens b"}) {
		t.Errorf("of key b the audit log has %q", got)
	}
	all := n.AuditPage("").Entries
	first := all[len(all)-1]
	if first.By != "ops" || first.Node != "n-1" || first.Reason != reason || !slices.Equal(first.Messages, []string{id}) || string(first.Result) != `{"deleted":1}` ||
		!strings.HasPrefix(first.Address, "127.0.0.1:") || time.Since(first.Time) > time.Hour {
		t.Errorf("the first entry is %+v", first)
	}

	out, errs, code := testkit.RunCommand(t, "", "audit", "--admin", n.Admin[0], "a")
	if code != 0 || strings.ContainsAny(out, "\x1b\u202e") || strings.Count(out, "\n") != 5 || !strings.Contains(out, `<b>\x1b[2J"\n\u202e`) || !strings.Contains(out, "deleted: 1\n") || errs != "" {
		t.Errorf("gopush audit exits with %d and prints\n%s%s", code, out, errs)
	}
	for _, query := range []string{"?after=x", "?limit=0", "?what=1"} {
		if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/audit"+query), ""); a.Status != http.StatusBadRequest {
			t.Errorf("GET /v1/audit%s answers %d %s, want 400", query, a.Status, a.Body)
		}
	}
	if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/a/messages?reason="+strings.Repeat("x", 1001)), ""); a.Status != http.StatusBadRequest || !strings.Contains(a.Body, "1000 bytes") {
		t.Errorf("a reason that is too long is answered %d %s", a.Status, a.Body)
	}
}

// Every node returns the audit entries of the whole cluster, and lists the nodes that do not
// respond.
func TestAuditLogCoversCluster(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Idle: true})
	for _, m := range c.Members {
		m.Flags = []string{"--data", t.TempDir()}
	}
	c.StartAll()
	var want []string
	for i := range 6 {
		key := fmt.Sprint("k", i)
		if a := testkit.DoHTTP(t, "DELETE", c.Members[i%3].AdminURL("/v1/keys/"+key+"/messages"), ""); a.Status != 200 {
			t.Fatalf("DELETE answers %d %s", a.Status, a.Body)
		}
		want = append([]string{"delete messages " + key}, want...)
	}
	for _, m := range c.Members {
		if got := m.AuditActions("limit=4"); !slices.Equal(got, want) {
			t.Errorf("%s has %q, want %q", m.Name, got, want)
		}
	}
	c.Members[1].Kill()
	c.Members[1].Start()
	c.AwaitRing(c.Members...)
	if got := c.Members[1].AuditActions(""); !slices.Equal(got, want) {
		t.Errorf("after a restart n2 has %q, want %q", got, want)
	}
	c.Members[2].Kill()
	left := c.Members[0].AuditPage("")
	if len(left.Entries) != 4 || !slices.Equal(left.Missing, []string{"n3"}) {
		t.Errorf("without n3 there are %d entries, missing %v; want 4, and n3 missing", len(left.Entries), left.Missing)
	}
}
