package test

import (
	"fmt"
	"slices"
	"testing"
)

// Any node can list the connections of the whole cluster in pages, and close them. It names the
// nodes that do not respond.
func TestConnectionListCoversCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{})
	var clients []*rawConn
	want := ""
	for i, m := range c.members {
		for _, key := range []string{"a", "b"} {
			clients = append(clients, m.subscribe(key+m.name))
		}
		want += fmt.Sprintf("a%s tcp, ", m.name)
		if i == 2 {
			want += "bn1 tcp, bn2 tcp, bn3 tcp"
		}
	}
	for _, m := range c.members {
		var all connectionList
		for after := ""; ; {
			page := m.connections("?speaks=tcp&limit=4"+after, "")
			all.Connections, all.Missing = append(all.Connections, page.Connections...), append(all.Missing, page.Missing...)
			if page.Next == "" {
				break
			}
			after = "&after=" + page.Next
		}
		if got := all.summary(); got != want || len(all.Missing) > 0 {
			t.Errorf("at %s connections are %q, want %q; missing %v", m.name, got, want, all.Missing)
		}
	}
	of2 := c.members[0].connections("?node=n2&speaks=tcp", "")
	if got := of2.summary(); got != "an2 tcp, bn2 tcp" {
		t.Errorf("those of n2 are %q", got)
	}
	if a := doHTTP(t, "DELETE", c.members[2].adminURL("/v1/connections/"+c.members[0].connections("?key=an2", "").Connections[0].ID), ""); a.body != `{"closed":1}` {
		t.Errorf("closing one of n2 at n3: %d %s", a.status, a.body)
	}
	clients[2].expectEnd("")

	c.members[1].kill()
	left := c.members[0].connections("", "")
	if !slices.Equal(left.Missing, []string{"n2"}) || left.summary() != "an1 tcp, an3 tcp, bn1 tcp, bn3 tcp" {
		t.Errorf("without n2 there are %q, missing %v", left.summary(), left.Missing)
	}
}
