package test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit/server"
)

// An operator can start and cancel the drain of any node through any other node. The node that
// received the request records it in its audit log.
func TestDrainAnotherNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{})
	asked, other := c.members[0], c.members[2]
	drain := func(method, query string) (v struct{ Node, Phase string }) {
		t.Helper()
		a := doHTTP(t, method, asked.adminURL("/v1/drain"+query), "")
		if err := json.Unmarshal([]byte(a.body), &v); a.status != http.StatusOK || err != nil {
			t.Fatalf("%s /v1/drain%s answers %d %s", method, query, a.status, a.body)
		}
		return v
	}
	client := other.subscribe("k", "", "1", "0")
	drain("POST", "?node=n3&reason=a+new+disk")
	client.expectMatchAndEnd(`^\+r \d+\r\n$`)
	eventually(t, "n3 is drained", func() bool { return drain("GET", "?node=n3").Phase == "drained" })
	if v := other.drain("GET", 200); v.Phase != "drained" {
		t.Errorf("n3 says that it is %s", v.Phase)
	}
	if v := drain("GET", ""); v.Phase != "serving" || v.Node != "n1" {
		t.Errorf("the node that was asked is %+v, want n1 serving", v)
	}
	drain("DELETE", "?node=n3")
	eventually(t, "n3 serves again", func() bool { return drain("GET", "?node=n3").Phase == "serving" })
	c.awaitRing(c.members...)
	entries := asked.auditPage("").Entries
	if len(entries) != 2 || entries[0].Action != "undo drain" || entries[1].Reason != "a new disk" || !strings.Contains(string(entries[1].Result), `"node":"n3"`) {
		t.Errorf("the audit log has %+v, want the drain of n3 and that it was taken back", entries)
	}

	if a := doHTTP(t, "POST", asked.adminURL("/v1/drain?node=n9"), ""); a.status != http.StatusNotFound {
		t.Errorf("draining a node that there is not: %d %s, want 404", a.status, a.body)
	}
	other.kill()
	if a := doHTTP(t, "POST", asked.adminURL("/v1/drain?node=n3"), ""); a.status != http.StatusBadGateway && a.status != http.StatusNotFound {
		t.Errorf("draining a node that was killed: %d %s, want a clear error", a.status, a.body)
	}
}

func TestDrainAReleasedNode(t *testing.T) {
	t.Parallel()
	old := server.Released(t)
	c := newCluster(t, clusterConfig{nodes: 2, idle: true})
	c.members[1].binary = old
	c.startAll()
	if a := doHTTP(t, "POST", c.members[0].adminURL("/v1/drain?node=n2"), ""); a.status != http.StatusOK {
		t.Fatalf("draining a node of the released version: %d %s, want 200", a.status, a.body)
	}
	eventually(t, "n2 is drained", func() bool { return c.members[1].drain("GET", 200).Phase == "drained" })
}

// A node of the first release cannot be drained through another node. The answer says what to do.
func TestDrainANodeOfTheFirstRelease(t *testing.T) {
	t.Parallel()
	old := server.FirstRelease(t)
	c := newCluster(t, clusterConfig{nodes: 2, idle: true})
	c.members[1].binary = old
	c.startAll()
	if a := doHTTP(t, "POST", c.members[0].adminURL("/v1/drain?node=n2"), ""); a.status != http.StatusBadGateway || !strings.Contains(a.body, "its own admin listener") {
		t.Errorf("draining a node of the first release: %d %s, want 502 and what to do", a.status, a.body)
	}
}
