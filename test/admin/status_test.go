package admin

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A healthy node reports that it is working, with figures for its load. Empty lists in the response
// are [] and not null.
func TestStatusOfANode(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--node", "n1")
	testkit.Eventually(t, "the node has no client connections", func() bool { return n.ExpectStatus("working; n1 serving").Nodes[0].Connections == 0 })
	p := n.Subscribe("k", "", "1", "0")
	var s testkit.StatusResponse
	testkit.Eventually(t, "deliveries are measured", func() bool {
		n.Push("k", `"x"`, "")
		p.ReadMessage()
		s = n.ExpectStatus("working; n1 serving")
		return s.Nodes[0].P99 != nil && s.Nodes[0].Deliveries > 0 && s.Nodes[0].Pushes > 0
	})
	got := s.Nodes[0]
	if *got.P50 <= 0 || *got.P99 < *got.P50 || *got.P99 > 20_000 || got.Connections < 1 || got.MemoryBytes < 1<<20 || got.Share != 1 || got.Address != n.Admin[0] {
		t.Errorf("the node is %+v", got)
	}
	if len(s.Needs) != 1 || s.Needs[0].Name != "disk" || s.Needs[0].State != "working" || !strings.HasSuffix(s.Needs[0].Text, " free") {
		t.Errorf("it needs %+v, want a disk that works", s.Needs)
	}
	if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/status"), ""); !strings.Contains(a.Body, `"problems":[]`) || !strings.Contains(a.Body, `"missing":[]`) {
		t.Errorf("empty lists are missing in %s", a.Body)
	}
}

// A problem in the status response has a description, a start time and advice. It disappears when
// it is solved.
func TestStatusReportsFailedReload(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte(`log_level = "info"`))
	n := testkit.StartNode(t, "--node", "n1", "--config", file)
	n.ExpectStatus("working; n1 serving")

	began := time.Now().Truncate(time.Second)
	testkit.WriteFile(t, file, []byte(`log_level = "loud"`))
	n.Reload(`msg="configuration not reloaded; the old one stays"`)
	s := n.ExpectStatus(`working, reload_failed of "n1"; n1 serving`)
	p := s.Problems[0]
	if p.Level != "warning" || !strings.Contains(p.Text, "loud") || !strings.Contains(p.Do, "gopush check-config") {
		t.Errorf("the problem is %+v", p)
	}
	if p.Since.Before(began) || p.Since.After(time.Now()) {
		t.Errorf("it began at %v, want between %v and now", p.Since, began)
	}
	if again := n.Status().Problems[0].Since; !again.Equal(p.Since) {
		t.Errorf("it began at %v, and later at %v", p.Since, again)
	}

	testkit.WriteFile(t, file, []byte(`log_level = "info"`))
	n.Reload(`msg="configuration reloaded"`)
	n.ExpectStatus("working; n1 serving")
}

// chartsResponse is the response of GET /v1/stats.
type chartsResponse struct {
	From                                      time.Time
	Step                                      int
	Pushes, Deliveries, Connections, P50, P99 []*float64
	Closed                                    map[string]int64
	Missing                                   []string
}

func readCharts(n *testkit.Node, minutes int) (c chartsResponse) {
	n.T.Helper()
	a := testkit.DoHTTP(n.T, "GET", n.AdminURL(fmt.Sprintf("/v1/stats?minutes=%d", minutes)), "")
	if err := json.Unmarshal([]byte(a.Body), &c); a.Status != http.StatusOK || err != nil {
		n.T.Fatalf("GET /v1/stats answers %d %s", a.Status, a.Body)
	}
	return c
}

// The time series of GET /v1/stats contain the node's activity, and null for the time before the
// node started.
func TestStatsRecordActivity(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	p := n.Subscribe("k", "", "1", "0")
	n.Subscribe("gone").Close()
	n.ExpectClosed("peer_closed", 1)
	// The first step may be arbitrarily short, and its rate therefore arbitrarily high.
	testkit.Eventually(t, "the first step has ended", func() bool {
		return slices.ContainsFunc(readCharts(n, 5).Pushes, func(rate *float64) bool { return rate != nil })
	})
	for range 20 {
		n.Push("k", `"x"`, "")
		p.ReadMessage()
	}
	var c chartsResponse
	known := func(list []*float64) (sum float64) {
		for _, v := range list {
			if v != nil {
				sum += *v * float64(c.Step)
			}
		}
		return sum
	}
	testkit.Eventually(t, "the pushes are in the history", func() bool {
		c = readCharts(n, 5)
		// The sum multiplies each rate by the nominal length of a time step. It exceeds the 20
		// pushes if the node began a step late, and falls short if it ended one late.
		return known(c.Pushes) > 10
	})
	// A step may end between a push and its delivery. One message adds at most 5 to a sum, and the
	// rounding of the rates at most 1.
	if pushes, deliveries := known(c.Pushes), known(c.Deliveries); pushes > 20*5+1 || math.Abs(deliveries-pushes) > 5+1 {
		t.Errorf("the history has %v pushes and %v deliveries, want 20", pushes, deliveries)
	}
	if len(c.Pushes) != 60 || len(c.Connections) != 60 || c.Step != 5 || c.Pushes[0] != nil {
		t.Errorf("5 minutes have %d steps of %d s, and the first has pushes: %v", len(c.Pushes), c.Step, c.Pushes[0] != nil)
	}
	if c.Closed["peer_closed"] < 1 {
		t.Errorf("closed are %v, want one by its peer", c.Closed)
	}
	if day := readCharts(n, 1440); len(day.Pushes) != 1440 || day.Step != 60 {
		t.Errorf("a day has %d steps of %d s", len(day.Pushes), day.Step)
	}
	if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/stats?minutes=0"), ""); a.Status != http.StatusBadRequest {
		t.Errorf("no minutes are answered %d %s", a.Status, a.Body)
	}
}

// A stream of live statistics gets new values every second. Such streams end when the node stops,
// so they do not delay the shutdown.
func TestLiveValues(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	readers := make([]*bufio.Scanner, 3)
	for i := range readers {
		resp, err := http.Get(n.AdminURL("/v1/stats/live"))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if got := resp.Header.Get("Content-Type"); got != "text/event-stream" {
			t.Fatalf("the answer is %d with type %q", resp.StatusCode, got)
		}
		readers[i] = bufio.NewScanner(resp.Body)
	}
	for _, r := range readers {
		times := map[time.Time]bool{}
		for len(times) < 3 && r.Scan() {
			if text, isData := strings.CutPrefix(r.Text(), "data: "); isData {
				var event struct {
					Time        time.Time
					Connections *int64
					Problems    *int
				}
				if err := json.Unmarshal([]byte(text), &event); err != nil || event.Connections == nil || event.Problems == nil {
					t.Fatalf("an event is %q (%v)", text, err)
				}
				times[event.Time] = true
			}
		}
		if len(times) < 3 {
			t.Fatalf("the events ended: %v", r.Err())
		}
	}
	if err := n.Stop(); err != nil {
		t.Errorf("the node ended with %v", err)
	}
	for _, r := range readers {
		for r.Scan() {
			continue
		}
	}
}

// The number of streams of live statistics is limited. When a reader disconnects, the node admits
// another reader.
func TestLiveValuesAreLimited(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	const most = 100
	var open []*http.Response
	read := func() *http.Response {
		resp, err := testkit.HTTPClient().Get(n.AdminURL("/v1/stats/live"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { resp.Body.Close() })
		return resp
	}
	for range most {
		open = append(open, read())
	}
	if i := slices.IndexFunc(open, func(r *http.Response) bool { return r.StatusCode != http.StatusOK }); i >= 0 {
		t.Errorf("reader %d is answered %d", i+1, open[i].StatusCode)
	}
	if got := read().StatusCode; got != http.StatusServiceUnavailable {
		t.Errorf("reader %d is answered %d", most+1, got)
	}
	open[0].Body.Close()
	testkit.Eventually(t, "another reader is admitted", func() bool { return read().StatusCode == http.StatusOK })
}
