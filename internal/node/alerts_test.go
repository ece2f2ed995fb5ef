package node

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	alertsFile    = "../../packaging/alerts.yml"
	dashboardFile = "../../packaging/dashboard.json"
)

// A query for a metric that does not exist yet silently returns nothing. So every series that the
// alerts and the dashboard read must exist at startup on some kind of node, including counters that
// are still 0.
func TestAlertsAndDashboardUseExistingMetrics(t *testing.T) {
	t.Parallel()
	available := gatherSeries(t, openNodesOfAllKinds(t))
	for file, text := range map[string]string{alertsFile: readText(t, alertsFile), dashboardFile: readJSONStrings(t, dashboardFile)} {
		selected := selectorPattern.FindAllStringSubmatch(text, -1)
		if len(selected) < 10 {
			t.Errorf("%s names only %d metrics: %q", file, len(selected), selected)
		}
		for _, s := range selected {
			for _, labels := range expandAlternatives(s[2]) {
				if !available.has(s[1], labels) {
					t.Errorf("%s reads %s%s, which no node has when it starts", file, s[1], labels)
				}
			}
		}
		for _, labels := range labelListPattern.FindAllStringSubmatch(text, -1) {
			for label := range strings.SplitSeq(labels[1]+labels[2]+labels[3], ",") {
				label = strings.TrimSpace(label)
				if !available.hasLabel(label) {
					t.Errorf("%s names the label %q, which no metric has", file, label)
				}
			}
		}
	}
}

var (
	selectorPattern     = regexp.MustCompile(`\b((?:gopush|process|go)_\w+)(\{[^}]*\})?`)
	matcherPattern      = regexp.MustCompile(`(\w+)(=~|!~|!=|=)"([^"]*)"`)
	alternativesPattern = regexp.MustCompile(`=~"([^"(]*\|[^"(]*)"`)
	labelListPattern    = regexp.MustCompile(`\b(?:by|on|without|ignoring|group_left) ?\(([^)]*)\)|\$labels\.(\w+)|{{(\w+)}}`)
)

// prometheusLabels lists the labels that Prometheus adds to scraped series, buckets and alerts.
var prometheusLabels = []string{"job", "instance", "le", "alertname", "alertstate"}

// series maps each metric name to the label sets of its series.
type series map[string][]map[string]string

func gatherSeries(t *testing.T, nodes []*Node) series {
	t.Helper()
	all := series{}
	for _, n := range nodes {
		families, err := n.metrics.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, family := range families {
			for _, m := range family.GetMetric() {
				labels := map[string]string{}
				for _, l := range m.GetLabel() {
					labels[l.GetName()] = l.GetValue()
				}
				all[family.GetName()] = append(all[family.GetName()], labels)
			}
		}
	}
	return all
}

// expandAlternatives splits a selector such as {label=~"one|two"} into one selector per value,
// because every value must exist.
func expandAlternatives(selector string) (all []string) {
	values := alternativesPattern.FindStringSubmatch(selector)
	if values == nil {
		return []string{selector}
	}
	for value := range strings.SplitSeq(values[1], "|") {
		all = append(all, strings.Replace(selector, values[1], value, 1))
	}
	return all
}

// has reports whether there is a series that the selector selects.
func (s series) has(name, selector string) bool {
	found := s[name]
	// a histogram has series with these suffixes
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		found = append(found, s[strings.TrimSuffix(name, suffix)]...)
	}
	return slices.ContainsFunc(found, func(labels map[string]string) bool {
		for _, m := range matcherPattern.FindAllStringSubmatch(selector, -1) {
			if !slices.Contains(prometheusLabels, m[1]) && !matches(labels[m[1]], m[2], m[3]) {
				return false
			}
		}
		return true
	})
}

func matches(value, operator, want string) bool {
	equal := value == want
	if strings.HasSuffix(operator, "~") {
		equal = regexp.MustCompile("^(?:" + want + ")$").MatchString(value)
	}
	return equal != strings.HasPrefix(operator, "!")
}

// hasLabel reports whether any series has the label.
func (s series) hasLabel(label string) bool {
	if slices.Contains(prometheusLabels, label) {
		return true
	}
	for _, all := range s {
		for _, labels := range all {
			if _, has := labels[label]; has {
				return true
			}
		}
	}
	return false
}

func readText(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// readJSONStrings returns all strings in a JSON file, one per line.
func readJSONStrings(t *testing.T, file string) string {
	t.Helper()
	var root any
	if err := json.Unmarshal([]byte(readText(t, file)), &root); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	var all []string
	var collect func(any)
	collect = func(v any) {
		switch v := v.(type) {
		case string:
			all = append(all, v)
		case []any:
			for _, item := range v {
				collect(item)
			}
		case map[string]any:
			for _, item := range v {
				collect(item)
			}
		}
	}
	collect(root)
	return strings.Join(all, "\n")
}
