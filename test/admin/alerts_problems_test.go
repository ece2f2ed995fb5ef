package admin

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/admin/health"
)

// undetectableAlerts returns the alerts whose conditions a node does not detect in its metrics, each
// with the reason.
func undetectableAlerts() map[string]string {
	return map[string]string{
		"GopushDown":           "other nodes find it: TestStatusOfACluster",
		"GopushMessagesMissed": "it compares all nodes with yesterday",
		"GopushClockWrong":     "other nodes find it: TestWrongClocks in internal/admin",
		"GopushStoreDamaged":   "the store reports it: TestStatusReportsADamagedTable in test/node",
	}
}

// A node's status must agree with the alerts. A problem begins when the condition of its alert
// becomes true, and it has the same severity and advice as the alert.
func TestProblemsAgreeWithAlerts(t *testing.T) {
	t.Parallel()
	byName := map[string]alert{}
	for _, a := range readAlerts(t) {
		byName[a.name] = a
		if _, skipped := undetectableAlerts()[a.name]; !skipped && !slices.Contains(health.Codes(), a.code()) {
			t.Errorf("no node has a problem %s for %s", a.code(), a.name)
		}
	}
	tested := map[string]bool{}
	for _, tt := range alertCases() {
		if _, skipped := undetectableAlerts()[tt.alert]; skipped {
			continue
		}
		a := byName[tt.alert]
		tested[a.code()] = true
		p, after := tt.series.findProblem(t, a.code(), parseDuration(t, tt.firesBy))
		if p == nil {
			t.Errorf("%s fires within %s, and there is no problem", a.name, tt.firesBy)
			continue
		}
		if firesAfter := after + a.pendingTime(t); firesAfter <= parseDuration(t, tt.quietUntil) || firesAfter > parseDuration(t, tt.firesBy) {
			t.Errorf("the problem %s begins after %v, so its alert would fire after %v, want between %s and %s", p.Code, after, firesAfter, tt.quietUntil, tt.firesBy)
		}
		a.expectSameAs(t, *p)
	}
	for _, code := range health.Codes() {
		if !tested[code] {
			t.Errorf("the problem %s has no alert", code)
		}
	}
	byName["GopushDown"].expectSameAs(t, health.Down(time.Now()))
	byName["GopushClockWrong"].expectSameAs(t, health.ClockWrong(time.Now(), time.Minute))
	byName["GopushStoreDamaged"].expectSameAs(t, health.StoreDamaged(time.Now(), "000001.sst", "gopush repair --data DIR"))
}

// expectSameAs checks that the problem has the same severity and advice as the alert.
func (a alert) expectSameAs(t *testing.T, p health.Problem) {
	t.Helper()
	if !strings.Contains(a.text, "severity: "+p.Level+"}") {
		t.Errorf("%s has another severity than the problem, %s", a.name, p.Level)
	}
	_, description, _ := strings.Cut(a.text, "description: >-")
	description, _, _ = strings.Cut(description, "manual: ")
	description = strings.Join(strings.Fields(description), " ")
	if !strings.HasSuffix(description, p.Do) {
		t.Errorf("%s advises:\n%s\nand the problem:\n%s", a.name, description, p.Do)
	}
}

// code returns the problem code that corresponds to the alert, such as disk_nearly_full for
// GopushDiskNearlyFull.
func (a alert) code() string {
	words := regexp.MustCompile(`[A-Z][a-z]*`).FindAllString(strings.TrimPrefix(a.name, "Gopush"), -1)
	return strings.ToLower(strings.Join(words, "_"))
}

// pendingTime returns how long the alert's condition must hold before the alert fires.
func (a alert) pendingTime(t *testing.T) time.Duration {
	t.Helper()
	found := regexp.MustCompile(`(?m)^ *for: (\w+)$`).FindStringSubmatch(a.text)
	if found == nil {
		t.Fatalf("%s has no for", a.name)
	}
	return parseDuration(t, found[1])
}

func parseDuration(t *testing.T, text string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// findProblem replays h minute by minute through a node's health check. It returns the problem with
// the given code and the time after which it began, or nil if the problem does not occur.
func (h seriesHistory) findProblem(t *testing.T, code string, duration time.Duration) (found *health.Problem, after time.Duration) {
	t.Helper()
	minute, m := 0, new(health.Metrics)
	for name, text := range h {
		values := expandSeries(t, text)
		m.Add(name, func() float64 {
			if minute < len(values) {
				return values[minute]
			}
			return math.NaN()
		})
	}
	watch, began := health.NewWatch(m), time.Unix(1e9, 0)
	for ; time.Duration(minute)*time.Minute <= duration; minute++ {
		for _, p := range watch.Check(began.Add(time.Duration(minute) * time.Minute)) {
			if p.Code == code {
				return &p, p.Since.Sub(began)
			}
		}
	}
	return nil, 0
}

// expandSeries converts a series in promtool's notation to one value per minute. NaN stands for a
// missing value.
func expandSeries(t *testing.T, text string) (values []float64) {
	t.Helper()
	number := func(text string) float64 {
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for part := range strings.FieldsSeq(text) {
		found := regexp.MustCompile(`^(\d+|_|stale)([+-]\d+)?(?:x(\d+))?$`).FindStringSubmatch(part)
		if found == nil {
			t.Fatalf("%q is not a promtool series", part)
		}
		value, step, count := math.NaN(), 0.0, 0
		if found[1] != "_" && found[1] != "stale" {
			value = number(found[1])
		}
		if found[2] != "" {
			step = number(found[2])
		}
		if found[3] != "" {
			count = int(number(found[3]))
		}
		if found[1] == "_" {
			// In promtool's notation, _x1 is one missing sample, whereas 7x1 is two samples of the
			// value 7.
			count--
		}
		for i := range count + 1 {
			values = append(values, value+float64(i)*step)
		}
	}
	return values
}
