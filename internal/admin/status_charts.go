package admin

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"time"

	"gopush/internal/admin/health"
	"gopush/internal/gateway"
	"gopush/internal/web"
)

// Charts is the response to GET /v1/stats. Each list has one value per time interval, oldest first.
// An unknown value is null.
type Charts struct {
	From        time.Time  `json:"from"`
	Step        int        `json:"step"` // length of an interval, in seconds
	Pushes      []*float64 `json:"pushes"`
	Deliveries  []*float64 `json:"deliveries"`
	Connections []*float64 `json:"connections"`
	P50         []*float64 `json:"p50_ms"`
	P99         []*float64 `json:"p99_ms"`
	// Closed counts the closed connections by the reason label of gopush_connections_closed_total.
	Closed  map[string]int64 `json:"closed"`
	Missing []string         `json:"missing"`
}

const maxMinutes = 24 * 60

func (c *healthService) serveCharts(r *http.Request) (any, error) {
	q, err := web.ParseQuery(r, "minutes")
	if err != nil {
		return nil, err
	}
	minutes := 15
	if s := q.Get("minutes"); s != "" {
		minutes, err = strconv.Atoi(s)
		if err != nil || minutes < 1 || minutes > maxMinutes {
			return nil, web.BadParameter("minutes is a number from 1 to %d", maxMinutes)
		}
	}
	return c.sumCharts(r.Context(), minutes), nil
}

// chartQuery asks a node for Count intervals of chart data. Intervals are aligned to Unix time, so
// they begin at the same times on all nodes.
type chartQuery struct {
	From  time.Time `json:"from"`
	Step  int       `json:"step"` // length of an interval, in seconds
	Count int       `json:"count"`
}

// newChartQuery returns the query for the given number of minutes before now. It omits an interval
// that ended less than two seconds ago, because some nodes may not have recorded it yet.
func newChartQuery(now time.Time, minutes int) chartQuery {
	q := chartQuery{Step: health.StepSeconds(minutes)}
	step := time.Duration(q.Step) * time.Second
	q.Count = int(time.Duration(minutes) * time.Minute / step)
	end := now.Add(-2*checkInterval).Unix() / int64(q.Step) * int64(q.Step)
	q.From = time.Unix(end, 0).Add(-time.Duration(q.Count) * step).UTC()
	return q
}

// sumCharts returns the activity of all nodes during the given number of past minutes.
func (c *healthService) sumCharts(ctx context.Context, minutes int) Charts {
	q := newChartQuery(time.Now(), minutes)
	all, missing, _ := c.chartQuestion.Ask(ctx, "", q)
	sum := emptyCharts(q)
	sum.Missing = append(sum.Missing, missing...)
	for i := range all {
		add := func(to, from []*float64, combine func(a, b *float64) *float64) {
			for at := range min(len(to), len(from)) {
				to[at] = combine(to[at], from[at])
			}
		}
		add(sum.Pushes, all[i].Pushes, addOptional)
		add(sum.Deliveries, all[i].Deliveries, addOptional)
		add(sum.Connections, all[i].Connections, addOptional)
		add(sum.P50, all[i].P50, maxOptional)
		add(sum.P99, all[i].P99, maxOptional)
		for reason, n := range all[i].Closed {
			sum.Closed[reason] += n
		}
	}
	return sum
}

// addOptional returns the sum of a and b, ignoring a nil operand. It returns nil if both are nil.
func addOptional(a, b *float64) *float64 {
	if a == nil || b == nil {
		return maxOptional(a, b)
	}
	sum := roundToTenth(*a + *b)
	return &sum
}

func emptyCharts(q chartQuery) Charts {
	list := func() []*float64 { return make([]*float64, q.Count) }
	return Charts{
		From: q.From, Step: q.Step, Pushes: list(), Deliveries: list(), Connections: list(), P50: list(), P99: list(),
		Closed: map[string]int64{}, Missing: []string{},
	}
}

// localCharts returns the chart data of this node.
func (c *healthService) localCharts(_ context.Context, q chartQuery) ([]Charts, error) {
	q.Count = min(q.Count, 24*60)
	charts := emptyCharts(q)
	for i, s := range c.history.Steps(q.From, q.Step, q.Count) {
		charts.Pushes[i], charts.Deliveries[i], charts.Connections[i] = roundOptional(s.Pushes), roundOptional(s.Deliveries), roundOptional(s.Connections)
		charts.P50[i], charts.P99[i] = toMilliseconds(s.P50), toMilliseconds(s.P99)
	}
	reasons := gateway.Reasons()
	for i, n := range c.history.Closed(time.Now(), q.From) {
		if n > 0 {
			charts.Closed[reasons[i].String()] = n
		}
	}
	return []Charts{charts}, nil
}

// roundOptional returns v rounded for JSON, or nil if v is NaN.
func roundOptional(v float64) *float64 {
	if math.IsNaN(v) {
		return nil
	}
	v = roundToTenth(v)
	return &v
}
