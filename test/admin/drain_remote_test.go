package admin

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// An operator can start and cancel the drain of any node through any other node. The node that
// received the request records it in its audit log.
func TestDrainAnotherNode(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{})
	asked, other := c.Members[0], c.Members[2]
	drain := func(method, query string) (v struct{ Node, Phase string }) {
		t.Helper()
		a := testkit.DoHTTP(t, method, asked.AdminURL("/v1/drain"+query), "")
		if err := json.Unmarshal([]byte(a.Body), &v); a.Status != http.StatusOK || err != nil {
			t.Fatalf("%s /v1/drain%s answers %d %s", method, query, a.Status, a.Body)
		}
		return v
	}
	client := other.Subscribe("k", "", "1", "0")
	drain("POST", "?node=n3&reason=a+new+disk")
	client.ExpectMatchAndEnd(`^\+r \d+\r\n$`)
	testkit.Eventually(t, "n3 is drained", func() bool { return drain("GET", "?node=n3").Phase == "drained" })
	if v := other.Drain("GET", 200); v.Phase != "drained" {
		t.Errorf("n3 says that it is %s", v.Phase)
	}
	if v := drain("GET", ""); v.Phase != "serving" || v.Node != "n1" {
		t.Errorf("the node that was asked is %+v, want n1 serving", v)
	}
	drain("DELETE", "?node=n3")
	testkit.Eventually(t, "n3 serves again", func() bool { return drain("GET", "?node=n3").Phase == "serving" })
	c.AwaitRing(c.Members...)
	entries := asked.AuditPage("").Entries
	if len(entries) != 2 || entries[0].Action != "undo drain" || entries[1].Reason != "a new disk" || !strings.Contains(string(entries[1].Result), `"node":"n3"`) {
		t.Errorf("the audit log has %+v, want the drain of n3 and its cancellation", entries)
	}

	if a := testkit.DoHTTP(t, "POST", asked.AdminURL("/v1/drain?node=n9"), ""); a.Status != http.StatusNotFound {
		t.Errorf("draining an unknown node: %d %s, want 404", a.Status, a.Body)
	}
	other.Kill()
	if a := testkit.DoHTTP(t, "POST", asked.AdminURL("/v1/drain?node=n3"), ""); a.Status != http.StatusBadGateway && a.Status != http.StatusNotFound {
		t.Errorf("draining a node that was killed: %d %s, want a clear error", a.Status, a.Body)
	}
}

func TestDrainAReleasedNode(t *testing.T) {
	t.Parallel()
	old := server.Released(t)
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Idle: true})
	c.Members[1].Binary = old
	c.StartAll()
	if a := testkit.DoHTTP(t, "POST", c.Members[0].AdminURL("/v1/drain?node=n2"), ""); a.Status != http.StatusOK {
		t.Fatalf("draining a node of the released version: %d %s, want 200", a.Status, a.Body)
	}
	testkit.Eventually(t, "n2 is drained", func() bool { return c.Members[1].Drain("GET", 200).Phase == "drained" })
}

func TestDrainOfAnUnreachableNodeSaysWhatToDo(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Idle: true})
	c.Members[0].Start()
	if a := testkit.DoHTTP(t, "POST", c.Members[0].AdminURL("/v1/drain?node=n2"), ""); a.Status != http.StatusBadGateway || !strings.Contains(a.Body, "its own admin listener") {
		t.Errorf("draining an unreachable node: %d %s, want 502 and what to do", a.Status, a.Body)
	}
}
