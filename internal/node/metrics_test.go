package node

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/config"
	"gopush/internal/config/certs"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

var update = flag.Bool("update", false, "rewrite the page of metrics")

const metricsPage = "../../docs/reference/metrics.md"

func TestMetricsReferenceIsUpToDate(t *testing.T) {
	t.Parallel()
	want := metricsReference(t, openNodesOfAllKinds(t))
	if *update {
		if err := os.WriteFile(metricsPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(metricsPage)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("%s is not what a node registers; run go test ./internal/node -update:\n%s", metricsPage, diff)
	}
}

// openNodesOfAllKinds returns nodes that together contain every component that registers metrics.
// The nodes are not running.
func openNodesOfAllKinds(t *testing.T) []*Node {
	t.Helper()
	member := openNode(t, "--data="+t.TempDir(), "--auth=token", "--legacy-rpc=on", "--node=n1", "--store=redis", "--redis.allow-loss", "--redis.address="+server.StartRedis(t).Addr,
		"--cluster.registry=static:n1=127.0.0.1:6970", "--cluster.secret=0123456789abcdef")
	certFile, keyFile, _ := testkit.SelfSigned(t, t.TempDir())
	c, err := certs.Load("public", config.Address{TLSCert: certFile, TLSKey: keyFile}, "")
	if err != nil {
		t.Fatal(err)
	}
	member.certs.Add(c)
	db := server.SharedPostgres(t)
	onPostgres := openNode(t, "--data="+t.TempDir(), "--store=postgres", "--postgres.url="+db.URL(), "--postgres.schema="+db.Schema, "--postgres.outbox")
	single := openNode(t, "--data="+t.TempDir(), "--api-keys=shop:"+secretFor("admin"), `--namespace=[{"prefix":"shop:"}]`)
	return []*Node{member, onPostgres, single}
}

func openNode(t *testing.T, flags ...string) *Node {
	t.Helper()
	cfg, err := config.Load(append([]string{"--public=127.0.0.1:0", "--admin=127.0.0.1:0", "--ops=127.0.0.1:0", "--store-timeout=1m"}, flags...), nil)
	if err != nil {
		t.Fatal(err)
	}
	n, err := Program{}.Open(t.Context(), cfg, slog.New(slog.DiscardHandler), new(slog.LevelVar))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.closeAfterFailedOpen)
	return n
}

// metric is a row of the reference page for metrics.
type metric struct {
	name, kind, help string
	labels           map[string][]string // for each label, the values known when the node starts
}

func metricsReference(t *testing.T, nodes []*Node) string {
	t.Helper()
	var page strings.Builder
	page.WriteString(`# Metrics

<!-- Written by "go test ./internal/node -update" from what a node registers. -->

` + "`/metrics`" + ` on an ops listener returns these metrics in the format of Prometheus, and those of the Go runtime and the process (` + "`go_…`, `process_…`" + `).
Some exist only on nodes that use the feature: a cluster, Redis, PostgreSQL, the embedded store, TLS, tokens or ` + "`legacy_rpc`" + `.
A metric whose name ends in ` + "`_total`" + ` is a counter, which begins at 0 when the node starts. The others are gauges, unless their row says otherwise.

| Metric | Description |
| --- | --- |
`)
	for _, m := range describeAllMetrics(t, nodes) {
		fmt.Fprintf(&page, "| `%s` | %s |\n", m.name, m.describe())
	}
	return page.String()
}

// describe returns the help text and the labels, and the type unless the name implies it.
func (m *metric) describe() string {
	text, implied := m.help, "gauge"
	if strings.HasSuffix(m.name, "_total") {
		implied = "counter"
	}
	if m.kind != implied {
		text += " This is a " + m.kind + "."
	}
	if len(m.labels) > 0 {
		text += " Labels: " + m.formatLabels() + "."
	}
	return text
}

// formatLabels lists the labels, with their values if there are only a few.
func (m *metric) formatLabels() string {
	const limit = 12
	var labels []string
	for name, values := range m.labels {
		text := "`" + name + "`"
		if len(values) > 1 && len(values) <= limit {
			text += " (" + strings.Join(values, ", ") + ")"
		}
		labels = append(labels, text)
	}
	slices.Sort(labels)
	return strings.Join(labels, "; ")
}

// descPattern parses the string form of a prometheus.Desc, which has no accessors for its name,
// help and labels.
var descPattern = regexp.MustCompile(`^Desc\{fqName: "(gopush_\w+)", help: "(.*?)", (?:unit: ".*", )?constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)

// describeAllMetrics returns the metrics of all given nodes, sorted by name and without duplicates.
func describeAllMetrics(t *testing.T, nodes []*Node) (all []*metric) {
	t.Helper()
	for _, n := range nodes {
		all = append(all, describeMetrics(t, n.metrics)...)
	}
	byName := func(a, b *metric) int { return strings.Compare(a.name, b.name) }
	slices.SortStableFunc(all, byName)
	return slices.CompactFunc(all, func(a, b *metric) bool { return a.name == b.name })
}

// describeMetrics returns gopush's own metrics in reg. It lists them with Describe, because Gather
// omits a metric with labels that has no series yet.
func describeMetrics(t *testing.T, reg *prometheus.Registry) []*metric {
	t.Helper()
	kinds := metricTypes(t, reg)
	byName := map[string]*metric{}
	descriptions := make(chan *prometheus.Desc)
	go func() {
		reg.Describe(descriptions)
		close(descriptions)
	}()
	for d := range descriptions {
		parts := descPattern.FindStringSubmatch(d.String())
		if parts == nil {
			continue
		}
		name := parts[1]
		m := byName[name]
		if m == nil {
			m = &metric{name: name, kind: kinds[name], help: strings.ReplaceAll(parts[2], `\"`, `"`), labels: map[string][]string{}}
			byName[name] = m
		}
		m.addLabels(parts[3], parts[4])
		if m.kind == "" && strings.HasSuffix(name, "_total") {
			m.kind = "counter"
		}
		if m.kind == "" {
			t.Errorf("%s has no value, so its type is not known: give it one in openNodesOfAllKinds", name)
		}
	}
	var all []*metric
	for _, m := range byName {
		all = append(all, m)
	}
	return all
}

func (m *metric) addLabels(constant, variable string) {
	for _, pair := range regexp.MustCompile(`(\w+)="([^"]*)"`).FindAllStringSubmatch(constant, -1) {
		m.labels[pair[1]] = append(m.labels[pair[1]], pair[2])
		slices.Sort(m.labels[pair[1]])
	}
	for name := range strings.SplitSeq(variable, ",") {
		if name != "" {
			m.labels[name] = nil
		}
	}
}

func metricTypes(t *testing.T, reg *prometheus.Registry) map[string]string {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]string{}
	for _, family := range families {
		kinds[family.GetName()] = strings.ToLower(family.GetType().String())
	}
	return kinds
}
