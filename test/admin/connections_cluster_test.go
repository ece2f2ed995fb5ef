package admin

import (
	"fmt"
	"slices"
	"testing"

	"gopush/internal/testkit"
)

// Any node can list the connections of the whole cluster in pages, and close them. It names the
// nodes that do not respond.
func TestConnectionListCoversCluster(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{})
	var clients []*testkit.RawConn
	want := ""
	for i, m := range c.Members {
		for _, key := range []string{"a", "b"} {
			clients = append(clients, m.Subscribe(key+m.Name))
		}
		want += fmt.Sprintf("a%s tcp, ", m.Name)
		if i == 2 {
			want += "bn1 tcp, bn2 tcp, bn3 tcp"
		}
	}
	for _, m := range c.Members {
		var all testkit.ConnectionList
		for after := ""; ; {
			page := m.Connections("?speaks=tcp&limit=4"+after, "")
			all.Connections, all.Missing = append(all.Connections, page.Connections...), append(all.Missing, page.Missing...)
			if page.Next == "" {
				break
			}
			after = "&after=" + page.Next
		}
		if got := all.Summary(); got != want || len(all.Missing) > 0 {
			t.Errorf("at %s connections are %q, want %q; missing %v", m.Name, got, want, all.Missing)
		}
	}
	of2 := c.Members[0].Connections("?node=n2&speaks=tcp", "")
	if got := of2.Summary(); got != "an2 tcp, bn2 tcp" {
		t.Errorf("the connections of n2 are %q", got)
	}
	if a := testkit.DoHTTP(t, "DELETE", c.Members[2].AdminURL("/v1/connections/"+c.Members[0].Connections("?key=an2", "").Connections[0].ID), ""); a.Body != `{"closed":1}` {
		t.Errorf("closing one of n2 at n3: %d %s", a.Status, a.Body)
	}
	clients[2].ExpectEnd("")

	c.Members[1].Kill()
	left := c.Members[0].Connections("", "")
	if !slices.Equal(left.Missing, []string{"n2"}) || left.Summary() != "an1 tcp, an3 tcp, bn1 tcp, bn3 tcp" {
		t.Errorf("without n2 there are %q, missing %v", left.Summary(), left.Missing)
	}
}
