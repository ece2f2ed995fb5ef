package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"gopush/internal/peers"
)

// releasedPeer is a cluster whose node n2 lists all its connections, as one of version 0.12.0 does.
type releasedPeer struct{ peers.Nodes }

func (releasedPeer) Self() string { return "n1" }

func (releasedPeer) Handle(string, peers.Handler) {}

func (releasedPeer) Ask(_ context.Context, _, _, _ string, onAnswer func([]string) error) []string {
	if onAnswer([]string{`{"Number":4,"id":"n2-4"}`, `{"Number":5,"id":"n2-5"}`}) != nil {
		return []string{"n2"}
	}
	return nil
}

func TestConnectionIDSelectsNoOtherConnection(t *testing.T) {
	t.Parallel()
	c := newConnections(&Config{Nodes: releasedPeer{}})
	response, err := c.serveList(httptest.NewRequest(http.MethodGet, "/v1/connections?id=n2-5", nil))
	if page, _ := response.(ConnectionPage); err != nil || len(page.Connections) != 1 || page.Connections[0].ID != "n2-5" {
		t.Errorf("got %+v, %v; want only n2-5", response, err)
	}
	for _, id := range []string{"", "5", "-5", "n2-", "n2-0"} {
		if _, err := parseConnectionQuery(httptest.NewRequest(http.MethodGet, "/v1/connections?id="+id, nil)); err == nil {
			t.Errorf("the id %q is accepted", id)
		}
	}
}
