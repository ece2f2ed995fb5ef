package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"gopush/internal/gateway"
	"gopush/internal/peers"
	"gopush/internal/web"
)

func TestMalformedConnectionIDIsRefused(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"", "5", "-5", "n2-", "n2-0", "n2-toolongforanumber", "n2-5&node=n1"} {
		if _, err := parseConnectionQuery(httptest.NewRequest(http.MethodGet, "/v1/connections?id="+id, nil)); err == nil {
			t.Errorf("the id %q is accepted", id)
		}
	}
}

// answering returns a question to which the only node, n1, always gives the same answers.
func answering[Q, A any](answers ...A) peers.Question[Q, A] {
	return peers.NewQuestion(peers.Single{Name: "n1"}, "", func(context.Context, Q) ([]A, error) { return slices.Clone(answers), nil })
}

func TestDisconnectIsAuditedWithTheUserAndAllKeys(t *testing.T) {
	t.Parallel()
	ada := Connection{User: "ada", Keys: []string{"a", "b", "c"}}
	c := &connections{listQuestion: answering[connectionQuery](rankedConnection{Connection: ada})}
	for _, test := range []struct {
		id        string
		firstKeys []string // the result of closing the connection
		want      Connection
	}{
		{"n1-5", ada.Keys[:1], ada},
		{"n1-0", nil, Connection{}},
		{"n1-toolongforanumber", ada.Keys[:1], Connection{}},
		{"-5", ada.Keys[:1], Connection{}}, // A question without a node would go to all nodes.
	} {
		c.closeQuestion = answering[uint64](test.firstKeys)
		r := httptest.NewRequest(http.MethodDelete, "/", nil)
		r.SetPathValue("id", test.id)
		answer, err := c.serveClose(r)
		if got, _ := answer.(web.Audited); err != nil || got.User != test.want.User || !slices.Equal(got.Keys, test.want.Keys) {
			t.Errorf("closing %s is audited as %+v, %v; want the user %q and the keys %q", test.id, got, err, test.want.User, test.want.Keys)
		}
	}
}

func TestFullPageOfConnectionsContinuesAfterItsLastOne(t *testing.T) {
	t.Parallel()
	all := []rankedConnection{{gateway.Place{Number: 2}, Connection{Node: "n1"}}, {gateway.Place{Number: 3}, Connection{Node: "n1"}}}
	if page := newConnectionPage(all, 1); len(page.Connections) != 1 || page.Next != "0:n1-2" {
		t.Errorf("the page is %+v, want one connection and the cursor 0:n1-2", page)
	}
}
