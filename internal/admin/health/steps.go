package health

import (
	"math"
	"slices"
	"time"
)

// stepRing is a ring buffer that holds a node's activity in steps, which are time intervals of
// equal length. A step's number is its Unix start time divided by that length.
type stepRing struct {
	interval int64 // length of a step, in seconds
	steps    []packedStep

	current int64     // number of the current step; 0 before the first call of add
	start   time.Time // when the current step began, or when the node started
	totals  Totals    // the node's counters at the beginning of the current step
}

// packedStep is a Step in 16 bytes.
type packedStep struct {
	pushes, deliveries, connections float32
	p50, p99                        uint16 // latency percentiles, encoded by packLatency
}

// unknownStep returns a step without data.
func unknownStep() packedStep { return packedStep{pushes: float32(math.NaN())} }

// add stores the node's average activity during the current step (time interval) once that step is
// over. If the process was suspended for several steps, they all get the same average.
func (s *stepRing) add(now time.Time, t *Totals, bounds []time.Duration) {
	number := now.Unix() / s.interval
	if number == s.current {
		return
	}
	if number < s.current { // the clock was set back, so discard the contents of the ring
		s.current = 0
	}
	if s.current == 0 {
		for i := range s.steps {
			s.steps[i] = unknownStep()
		}
	} else {
		step := s.average(now, t, bounds)
		for n := max(s.current, number-int64(len(s.steps))); n < number; n++ {
			s.steps[n%int64(len(s.steps))] = step
		}
	}
	s.current, s.start = number, now
	s.totals = *t
	s.totals.Latencies, s.totals.Closed = slices.Clone(t.Latencies), nil
}

// average returns the activity since the start of the current step.
func (s *stepRing) average(now time.Time, t *Totals, bounds []time.Duration) packedStep {
	seconds := now.Sub(s.start).Seconds()
	latencies := Increase(t.Latencies, s.totals.Latencies)
	return packedStep{
		pushes: float32(float64(t.Pushes-s.totals.Pushes) / seconds), deliveries: float32(float64(t.Deliveries-s.totals.Deliveries) / seconds),
		connections: float32(t.Connections), p50: packLatency(Percentile(bounds, latencies, 0.5)), p99: packLatency(Percentile(bounds, latencies, 0.99)),
	}
}

// at returns a step by its number.
func (s *stepRing) at(number int64) Step {
	size := int64(len(s.steps))
	p := unknownStep()
	if number < s.current && number >= s.current-size {
		p = s.steps[number%size]
	}
	if math.IsNaN(float64(p.pushes)) {
		return Step{math.NaN(), math.NaN(), math.NaN(), math.NaN(), math.NaN()}
	}
	return Step{float64(p.pushes), float64(p.deliveries), float64(p.connections), unpackLatency(p.p50), unpackLatency(p.p99)}
}

// latencyScale scales the logarithm of a latency in microseconds, so that the result uses the range
// of a uint16. That covers latencies up to 10 seconds with a precision of 0.1 %.
const latencyScale = 4000

// packLatency encodes seconds on a logarithmic scale. It encodes NaN as 0.
func packLatency(seconds float64) uint16 {
	if math.IsNaN(seconds) {
		return 0
	}
	return uint16(min(1+latencyScale*math.Log1p(seconds*1e6), math.MaxUint16))
}

func unpackLatency(p uint16) float64 {
	if p == 0 {
		return math.NaN()
	}
	return math.Expm1(float64(p-1)/latencyScale) / 1e6
}

// closeRing is a ring buffer that counts closed connections by reason, for each step. A step is a
// time interval of fixed length.
type closeRing struct {
	interval int64 // length of a step, in seconds
	steps    [][]uint32

	current      int64   // number of the current step; 0 before the first call of add
	startTotals  []int64 // total closed connections by reason at the start of the current step
	latestTotals []int64 // total closed connections by reason at the last call of add
}

func (c *closeRing) add(now time.Time, closed []int64) {
	number := now.Unix() / c.interval
	c.latestTotals = append(c.latestTotals[:0], closed...)
	if number == c.current {
		return
	}
	if c.current > 0 {
		size := int64(len(c.steps))
		for n := max(c.current+1, number-size+1); n < number; n++ {
			c.steps[n%size] = nil
		}
		step := make([]uint32, len(closed))
		for i, n := range Increase(closed, c.startTotals) {
			step[i] = uint32(min(n, math.MaxUint32))
		}
		c.steps[c.current%size] = step
	}
	c.current, c.startTotals = number, slices.Clone(closed)
}

// sumSince returns the number of closed connections by reason, summed over the steps that end after
// the given time.
func (c *closeRing) sumSince(when time.Time) []int64 {
	sum, size := Increase(c.latestTotals, c.startTotals), int64(len(c.steps))
	for n := max(when.Unix()/c.interval, c.current-size); n < c.current; n++ {
		for i, closed := range c.steps[n%size] {
			sum[i] += int64(closed)
		}
	}
	return sum
}
