package cluster

import (
	"fmt"
	"net/http"
	"testing"

	"gopush/internal/testkit"
)

func askStream(m *testkit.Member, method, key, body string, header ...string) testkit.Response {
	m.T.Helper()
	return testkit.DoHTTP(m.T, method, m.AdminURL("/v1/stream/"+key), body, append(header, "Content-Type", "text/plain")...)
}

func TestProducerIsKnownToTheNextOwner(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		cfg.HasFaults = true
		c := testkit.NewCluster(t, cfg)
		owner, others := c.Members[0], c.Members[1:]
		key := c.KeyOf(owner)
		// Like the protocol's clients, the producer repeats a request that gets a status of 5xx.
		send := func(m *testkit.Member, method, body string, header ...string) (r testkit.Response) {
			testkit.Eventually(t, "the request is answered", func() bool {
				r = askStream(m, method, key, body, header...)
				return r.Status < http.StatusInternalServerError
			})
			if r.Status/100 != 2 {
				t.Fatalf("%s %q on %s: %d %s", method, body, m.Name, r.Status, r.Body)
			}
			return r
		}
		produce := func(m *testkit.Member, seq int) int {
			return send(m, "POST", fmt.Sprint(seq), "Producer-Id", "p", "Producer-Epoch", "0", "Producer-Seq", fmt.Sprint(seq)).Status
		}
		send(others[0], "PUT", "")
		for seq, m := range c.Members {
			produce(m, seq)
		}
		if r := testkit.DoHTTP(t, "POST", others[0].AdminURL("/v1/push/"+key+"?expire=60"), `"x"`); r.Status != http.StatusConflict {
			t.Errorf("a forwarded push gets %d %s", r.Status, r.Body)
		}
		owner.Kill()
		for _, m := range others {
			if status := produce(m, 2); status != http.StatusNoContent {
				t.Errorf("the repeated append gets %d on %s", status, m.Name)
			}
		}
		produce(others[0], 3)
		produce(others[1], 4)
		if got := send(others[0], "GET", "").Body; got != "01234" {
			t.Errorf("the stream contains %q", got)
		}
	})
}
