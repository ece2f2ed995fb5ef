package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"gopush/internal/gateway"
	"gopush/internal/peers"
	"gopush/internal/web"
)

func TestMalformedConnectionQueryIsRefused(t *testing.T) {
	t.Parallel()
	for cause, queries := range map[string][]string{
		"id must be the id of a listed connection": {"id=", "id=5", "id=-5", "id=n2-", "id=n2-0", "id=n2-toolongforanumber"},
		"id cannot be combined with node":          {"id=n2-5&node=n1"},
		"after must be the value of next":          {"after=junk&node=n2", "after=0:-5"},
	} {
		for _, query := range queries {
			_, err := parseConnectionQuery(httptest.NewRequest(http.MethodGet, "/v1/connections?"+query, nil))
			if err == nil || !strings.Contains(err.Error(), cause) {
				t.Errorf("%s: got %v, want an error with %q", query, err, cause)
			}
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
