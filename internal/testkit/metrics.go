package testkit

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// MetricText returns the value of the named series in /metrics as text, or "" if the series is
// absent.
func (n *Node) MetricText(name string) string {
	n.T.Helper()
	return seriesText(name, n.scrape())
}

// scrape returns the output of /metrics. Tests poll it, so the node is spared the compression.
func (n *Node) scrape() string {
	n.T.Helper()
	return DoHTTP(n.T, "GET", n.OpsURL("/metrics"), "", "Accept-Encoding", "identity").Body
}

// seriesText returns the value of the named series in the output of /metrics, or "" if the series
// is absent.
func seriesText(name, metrics string) string {
	for line := range strings.Lines(metrics) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			return strings.TrimSpace(rest)
		}
	}
	return ""
}

// MetricValue returns the value of the named counter or gauge in /metrics, or 0 if it is absent.
func (n *Node) MetricValue(name string) float64 {
	n.T.Helper()
	return SeriesValue(n.T, name, n.scrape())
}

// SeriesValue is like MetricValue, but reads the given output of /metrics.
func SeriesValue(t *testing.T, name, metrics string) float64 {
	t.Helper()
	text := seriesText(name, metrics)
	if text == "" {
		return 0
	}
	v, err := strconv.ParseFloat(text, 64)
	if err != nil {
		t.Fatalf("metric %s is %q, want a number", name, text)
	}
	return v
}

// ClosedCount returns how many connections were closed for a reason.
func (n *Node) ClosedCount(reason string) float64 {
	n.T.Helper()
	return n.MetricValue(`gopush_connections_closed_total{reason="` + reason + `"}`)
}

// ExpectClosed waits until the node has closed at least the given number of connections for the
// given reason.
func (n *Node) ExpectClosed(reason string, want float64) {
	n.T.Helper()
	Eventually(n.T, fmt.Sprintf("%v connections closed with reason %q", want, reason), func() bool {
		return n.ClosedCount(reason) >= want
	})
}

// Stat requests /stat?type=KIND, checks that the response is indented JSON, and decodes it.
func (n *Node) Stat(kind string) map[string]any {
	n.T.Helper()
	a := DoHTTP(n.T, "GET", n.OpsURL("/stat?type="+kind), "")
	if !strings.HasPrefix(a.Body, "{\n    \"") || a.Header.Get("Content-Type") != JSONType {
		n.T.Errorf("/stat?type=%s is not indented JSON: %s %.60q", kind, a.Header.Get("Content-Type"), a.Body)
	}
	return ParseJSON[map[string]any](n.T, a)
}
