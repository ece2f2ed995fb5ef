package node

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/admin/health"
	"gopush/internal/store"
)

// The node's own health checks use the same metric names and values as Prometheus. They read every
// metric that an alert in packaging/alerts.yml reads, except metrics whose alerts need data from
// the previous day or the clock of Prometheus.
func TestHealthChecksReadMetricsOfAlerts(t *testing.T) {
	t.Parallel()
	read := map[string]bool{"gopush_time_seconds": true, "gopush_resume_gaps_total": true}
	read["gopush_store_damaged"] = true // Its problem comes directly from the store; see damageProblems.
	for _, n := range openNodesOfAllKinds(t) {
		watched := n.monitor.Metrics(t.Context())
		for series, value := range gatherValues(t, n.metrics) {
			got := watched.Value(series)
			if math.IsNaN(got) {
				continue
			}
			name, _, _ := strings.Cut(series, "{")
			read[name] = true
			// Allow a difference of 1 %, because free space and time change between the two reads.
			if math.Abs(got-value) > math.Abs(value)/100 {
				t.Errorf("%s is %v, and for Prometheus %v", series, got, value)
			}
		}
	}
	for _, selected := range selectorPattern.FindAllStringSubmatch(readText(t, alertsFile), -1) {
		// The two metrics named here appear only in the descriptions of alerts, not in their
		// conditions.
		if name := selected[1]; !read[name] && name != "gopush_redis_evicted_keys" && name != "gopush_store_bytes" {
			t.Errorf("an alert reads %s, and no problem does", name)
		}
	}
}

// The conflict matters only if a limit applies to each address.
func TestConflictingProxyHeadersAreReported(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		connections, handshakes string
		isWarning               bool
	}{{"0", "0", false}, {"9", "0", true}, {"0", "9", true}} {
		n, _ := runNode(t, "--store=memory", "--trusted-proxies=127.0.0.1/32",
			"--max-connections-per-address="+tt.connections, "--max-handshakes-per-address="+tt.handshakes)

		sendHeaders(t, n, http.MethodGet, "/v1/sub/k", "X-Forwarded-For: 192.0.2.1", "Forwarded: for=192.0.2.2")

		since, _ := n.gateway.HeaderConflict()
		if got, want := n.monitor.Risks(), health.ProxyHeadersDiffer(since, tt.isWarning); !slices.Contains(got, want) {
			t.Errorf("with the limits %s and %s, the risks are %v, want %v", tt.connections, tt.handshakes, got, want)
		}
	}
}

// fullStore is a store that refuses pushes.
type fullStore struct{ store.Backend }

func (fullStore) Healthy() error { return errors.New("the disk is full") }

func TestStatusReportsADrainBeforeAFailedCheck(t *testing.T) {
	t.Parallel()
	n := openNode(t, "--store=memory")
	m := &monitor{settings: n.monitor.settings, sockets: n.monitor.sockets, drain: n.monitor.drain, storage: &storage{store: fullStore{}}}
	for phase, want := range map[drainPhase]string{phaseServing: "not_ready", phaseLeaving: "draining", phaseDrained: "drained"} {
		m.drain.setPhase(phase)
		if got := m.Status().State; got != want {
			t.Errorf("in the phase %v, the state is %q, want %q", phase, got, want)
		}
	}
}

// gatherValues returns the counters and gauges, by name and labels.
func gatherValues(t *testing.T, reg *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			name := family.GetName()
			// no metric of the health checks has more than one label
			for _, l := range m.GetLabel() {
				name = fmt.Sprintf("%s{%s=%q}", name, l.GetName(), l.GetValue())
			}
			if m.GetHistogram() == nil {
				values[name] = m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return values
}
