package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// The metrics of a real node trigger alerts when it runs out of file descriptors and when a reload
// fails. No alert fires before that.
func TestConnectionLimitAndFailedReloadFireAlerts(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte(`log_level = "info"`))
	n := testkit.StartNodeWithFileLimit(t, 128, "--config", file, "--first-packet-timeout", "1h")
	healthy := scrapeMetrics(n)

	testkit.WriteFile(t, file, []byte(`log_level = "loud"`))
	n.Reload(`msg="configuration not reloaded; the old one stays"`)
	testkit.OpenIdleConns(t, n.Public[0], 200)
	n.ExpectClosed("max_connections", 100)
	testkit.Eventually(t, "the log says that clients are refused", func() bool { return strings.Contains(n.Stderr.String(), "too many connections") })
	for _, line := range []string{`msg="connections are limited" max_connections=64 descriptors=128`, `msg="too many connections`} {
		if output := n.Stderr.String(); strings.Count(output, line) != 1 {
			t.Errorf("the log does not have %s once:\n%s", line, output)
		}
	}

	n.ExpectProblems("too_many_connections", "reload_failed")
	recordedHistory("n1", healthy, scrapeMetrics(n)).expect(t, firedQuery("59m"), firedQuery("1h59m", "GopushTooManyConnections", "GopushReloadFailed"))
}

// Alerts fire for a node that does not respond and for the broken link to it. While all nodes are
// healthy, each dashboard panel has data, both for a cluster and for a single node.
func TestClusterAlertsAndDashboard(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{HasFaults: true, Nodes: 2})
	first, second, single := c.Members[0], c.Members[1], testkit.StartNode(t)
	healthy := []scrape{scrapeMetrics(first.Node), scrapeMetrics(second.Node), scrapeMetrics(single)}
	mergeHistories(recordedHistory("n1", healthy[0]), recordedHistory("n2", healthy[1]), recordedHistory("single", healthy[2])).expect(t, panelQueries(t, "59m")...)

	second.Kill()
	testkit.Eventually(t, "the other node misses its link", func() bool { return first.MetricText("gopush_cluster_links_healthy") == "0" })
	first.ExpectProblems("down")
	mergeHistories(recordedHistory("n1", healthy[0], scrapeMetrics(first.Node)), recordedHistory("n2", healthy[1], nil)).expect(t, firedQuery("59m"), firedQuery("1h59m", "GopushDown", "GopushLinkDown"))
}

// scrape maps the name of each metric series of a node to its value at one moment. It is nil if the
// node did not respond.
type scrape map[string]string

func scrapeMetrics(n *testkit.Node) scrape {
	n.T.Helper()
	began := time.Now()
	a := testkit.DoHTTP(n.T, "GET", n.OpsURL("/metrics"), "")
	if a.Status != http.StatusOK {
		n.T.Fatalf("/metrics answers %d %s", a.Status, a.Body)
	}
	s := scrape{}
	for line := range strings.Lines(a.Body) {
		if at := strings.LastIndexByte(line, ' '); at > 0 && line[0] != '#' {
			s[line[:at]] = strings.TrimSpace(line[at:])
		}
	}
	clock, err := strconv.ParseFloat(s["gopush_time_seconds"], 64)
	if err != nil || clock < float64(began.Unix()) || clock > float64(time.Now().Unix()+1) {
		n.T.Errorf("gopush_time_seconds is %v (%v), want the time", clock, err)
	}
	// Drop the node's real time, because recordedHistory adds this series with a simulated time.
	delete(s, "gopush_time_seconds")
	return s
}

// recordedHistory returns the history that Prometheus would record for a target that serves each of
// the given scrapes for one hour.
func recordedHistory(instance string, hours ...scrape) seriesHistory {
	h, missing := seriesHistory{}, "stale _x59 "
	for hour, s := range hours {
		up := "0x59 "
		if s != nil {
			up = "1x59 "
			s["gopush_time_seconds"] = fmt.Sprintf("%d+60", hour*3600)
		}
		h["up"] += up
		for series, value := range s {
			if h[series] == "" {
				h[series] = strings.Repeat(missing, hour)
			}
			h[series] += value + "x59 "
		}
		for series := range h {
			if _, has := s[series]; !has && series != "up" {
				h[series] += missing
			}
		}
	}
	return h.withInstance(instance)
}

// panelQueries returns a query for each expression of the dashboard. The expression must have a
// result, unless its panel defines a text to show when there is no value.
func panelQueries(t *testing.T, at string) (queries []promQuery) {
	t.Helper()
	text, err := os.ReadFile("../../packaging/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct {
			Targets     []struct{ Expr string }
			FieldConfig struct{ Defaults struct{ NoValue string } }
		}
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$__rate_interval", "5m", "$job", ".*", "$instance", ".*")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			q := promQuery{Expr: fmt.Sprintf("count(%s) > bool 0", variables.Replace(target.Expr)), Time: at, Samples: []promSample{{"{}", 1}}}
			if panel.FieldConfig.Defaults.NoValue != "" {
				q.Expr = fmt.Sprintf("(%s) or vector(1)", q.Expr)
			}
			queries = append(queries, q)
		}
	}
	if len(queries) < 20 {
		t.Errorf("the dashboard has only %d expressions", len(queries))
	}
	return queries
}
