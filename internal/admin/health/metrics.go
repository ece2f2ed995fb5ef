package health

import (
	"math"
	"slices"
	"time"
)

// Metrics reads the metrics of a node by their Prometheus names and labels, such as
// gopush_pushes_total{outcome="failed"}. The rules of this package can thus use the same names as
// the Prometheus alerts that they mirror. Metrics is not safe for concurrent use.
type Metrics struct {
	values map[string]func() float64
	checks map[string]func() error
	series map[string]*series
	now    time.Time
}

// Add adds a metric whose value is returned by the given function. The function returns NaN while
// the value is unknown.
func (m *Metrics) Add(name string, value func() float64) {
	if m.values == nil {
		m.values, m.checks, m.series = map[string]func() float64{}, map[string]func() error{}, map[string]*series{}
	}
	m.values[name] = value
}

// AddCheck adds a metric that is 1 while check returns nil, and otherwise 0. The error is shown as
// the cause of the problem.
func (m *Metrics) AddCheck(name string, check func() error) {
	m.Add(name, func() float64 {
		if check() != nil {
			return 0
		}
		return 1
	})
	m.checks[name] = check
}

// AddFailure is like AddCheck, but the metric is 1 while check returns an error, and otherwise 0.
func (m *Metrics) AddFailure(name string, check func() error) {
	m.Add(name, func() float64 {
		if check() != nil {
			return 1
		}
		return 0
	})
	m.checks[name] = check
}

// Value returns the value of a metric, or NaN if it does not exist. Comparisons with NaN are false,
// like those with a missing metric in Prometheus.
func (m *Metrics) Value(name string) float64 {
	if value := m.values[name]; value != nil {
		return value()
	}
	return math.NaN()
}

// reason returns the error text of a metric's check, or "" if the check passes or there is none.
func (m *Metrics) reason(name string) string {
	if check := m.checks[name]; check != nil {
		if err := check(); err != nil {
			return err.Error()
		}
	}
	return ""
}

// sample records the current value of each metric whose history is kept.
func (m *Metrics) sample(now time.Time) {
	m.now = now
	for name, p := range m.series {
		p.add(now, m.Value(name))
	}
}

// rate returns the combined increase per second of the named counters during the given window of
// time. It ignores counters that do not exist.
func (m *Metrics) rate(window time.Duration, names ...string) (sum float64) {
	for _, name := range names {
		now, before := m.Value(name), m.seriesFor(name, window/30, window).since(m.now.Add(-window))[0].value
		if !math.IsNaN(now) {
			sum += (now - before) / window.Seconds()
		}
	}
	return sum
}

// lowest returns the lowest value of a metric during the given window of time.
func (m *Metrics) lowest(name string, window time.Duration) float64 {
	lowest := m.Value(name)
	for _, p := range m.seriesFor(name, window/30, window).since(m.now.Add(-window)) {
		lowest = min(lowest, p.value)
	}
	return lowest
}

// predict returns the value that a metric is expected to have in the future, after the duration
// given by the argument "ahead". It uses linear regression over the given window of past values,
// like predict_linear in Prometheus.
func (m *Metrics) predict(name string, window, ahead time.Duration) float64 {
	points := m.seriesFor(name, time.Minute, 6*time.Hour).since(m.now.Add(-window))
	if len(points) < 2 {
		return math.NaN()
	}
	var x, y, xx, xy float64
	for _, p := range points {
		seconds := p.time.Sub(m.now).Seconds()
		x, y, xx, xy = x+seconds, y+p.value, xx+seconds*seconds, xy+seconds*p.value
	}
	n := float64(len(points))
	slope := (n*xy - x*y) / (n*xx - x*x)
	return (y-slope*x)/n + slope*ahead.Seconds()
}

// seriesFor returns the history of a metric. Recording starts with the first call.
func (m *Metrics) seriesFor(name string, interval, retention time.Duration) *series {
	p := m.series[name]
	if p == nil {
		p = &series{interval: interval, retention: retention}
		p.add(m.now, m.Value(name))
		m.series[name] = p
	}
	return p
}

// series is the history of a metric, oldest point first. Points are at least one interval apart,
// and there is always at least one.
type series struct {
	interval, retention time.Duration
	points              []point
}

type point struct {
	time  time.Time
	value float64
}

func (p *series) add(now time.Time, value float64) {
	if n := len(p.points); n > 0 && now.Sub(p.points[n-1].time) < p.interval || n > 0 && math.IsNaN(value) {
		return
	}
	old := 0
	for old < len(p.points) && now.Sub(p.points[old].time) > p.retention {
		old++
	}
	p.points = append(slices.Delete(p.points, 0, old), point{now, value})
}

// since returns the points recorded at or after the given time. If there are none, it returns the
// last point.
func (p *series) since(when time.Time) []point {
	first, _ := slices.BinarySearchFunc(p.points, when, func(a point, when time.Time) int { return a.time.Compare(when) })
	return p.points[min(first, len(p.points)-1):]
}
