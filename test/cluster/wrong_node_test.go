package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestStreamOnTheWrongNodeGetsStatus421(t *testing.T) {
	t.Parallel()
	cfg := faultFree(nil, "--relay", "off")
	cfg.Nodes = 2
	c := testkit.NewCluster(t, cfg)
	m := c.Members[0]
	own, foreign := c.KeyOf(m), c.KeyOf(c.Members[1])

	path := "/v1/sub?key=" + own + "&key=" + foreign
	live := fmt.Sprintf(`{"subscriptions":[{"keys":[%q,%q]}]}`, own, foreign)
	responses := map[string]testkit.Response{
		"JSON lines":  testkit.DoHTTP(t, "GET", m.PublicURL(path), ""),
		"EventSource": testkit.DoHTTP(t, "GET", m.PublicURL(path), "", "Accept", testkit.EventStreamType),
		"a live page": testkit.DoHTTP(t, "POST", m.PublicURL("/v1/live"), live),
		"an operator": testkit.DoHTTP(t, "GET", m.AdminURL("/v1/sub/"+foreign), ""),
	}
	for client, r := range responses {
		if r.Status != http.StatusMisdirectedRequest || !strings.Contains(r.Body, `"code":"wrong_node"`) || r.Header.Get("WWW-Authenticate") != "" {
			t.Errorf("%s gets %d %v %s, want 421 with the code wrong_node", client, r.Status, r.Header, r.Body)
		}
	}
	if got := m.MetricValue(`gopush_http_refused_total{reason="wrong_node"}`); got != float64(len(responses)) {
		t.Errorf("%v requests are counted as refused, want %d", got, len(responses))
	}
}
