package health

import (
	"math"
	"slices"
	"time"
)

// steps is a ring buffer of intervals of equal length, aligned to Unix time.
type steps struct {
	every int64 // length of a step, in seconds
	all   []packed

	number int64     // number of the current step; 0 before the first
	began  time.Time // when the current step began, or when the node started
	totals Totals    // the totals at that time
}

// packed is a Step in 16 bytes.
type packed struct {
	pushes, deliveries, connections float32
	p50, p99                        uint16 // see pack
}

// unknown returns a step without data.
func unknown() packed { return packed{pushes: float32(math.NaN())} }

// add finishes the current step if its time is over. If steps were skipped because the process was
// suspended, they all get the same average.
func (s *steps) add(now time.Time, t *Totals, bounds []time.Duration) {
	number := now.Unix() / s.every
	if number == s.number {
		return
	}
	if number < s.number { // the clock was set back, so discard the contents of the ring
		s.number = 0
	}
	if s.number == 0 {
		for i := range s.all {
			s.all[i] = unknown()
		}
	} else {
		step := s.average(now, t, bounds)
		for n := max(s.number, number-int64(len(s.all))); n < number; n++ {
			s.all[n%int64(len(s.all))] = step
		}
	}
	s.number, s.began = number, now
	s.totals = *t
	s.totals.Latencies, s.totals.Closed = slices.Clone(t.Latencies), nil
}

// average returns the activity since the start of the current step.
func (s *steps) average(now time.Time, t *Totals, bounds []time.Duration) packed {
	seconds := now.Sub(s.began).Seconds()
	latencies := Growth(t.Latencies, s.totals.Latencies)
	return packed{
		pushes: float32(float64(t.Pushes-s.totals.Pushes) / seconds), deliveries: float32(float64(t.Deliveries-s.totals.Deliveries) / seconds),
		connections: float32(t.Connections), p50: pack(Percentile(bounds, latencies, 0.5)), p99: pack(Percentile(bounds, latencies, 0.99)),
	}
}

// at returns a step by its number.
func (s *steps) at(number int64) Step {
	size := int64(len(s.all))
	p := unknown()
	if number < s.number && number >= s.number-size {
		p = s.all[number%size]
	}
	if math.IsNaN(float64(p.pushes)) {
		return Step{math.NaN(), math.NaN(), math.NaN(), math.NaN(), math.NaN()}
	}
	return Step{float64(p.pushes), float64(p.deliveries), float64(p.connections), unpack(p.p50), unpack(p.p99)}
}

// scale stretches the logarithm of a latency in microseconds to 16 bits. That covers up to 10
// seconds with a precision of 0.1 %.
const scale = 4000

// pack encodes seconds on a logarithmic scale. It encodes NaN as 0.
func pack(seconds float64) uint16 {
	if math.IsNaN(seconds) {
		return 0
	}
	return uint16(min(1+scale*math.Log1p(seconds*1e6), math.MaxUint16))
}

func unpack(p uint16) float64 {
	if p == 0 {
		return math.NaN()
	}
	return math.Expm1(float64(p-1)/scale) / 1e6
}

// closings is a ring buffer of the number of closed connections per step and reason.
type closings struct {
	every int64 // length of a step, in seconds
	all   [][]uint32

	number int64   // number of the current step; 0 before the first
	before []int64 // the totals at the start of the current step
	now    []int64 // the latest totals
}

func (c *closings) add(now time.Time, closed []int64) {
	number := now.Unix() / c.every
	c.now = append(c.now[:0], closed...)
	if number == c.number {
		return
	}
	if c.number > 0 {
		size := int64(len(c.all))
		for n := max(c.number+1, number-size+1); n < number; n++ {
			c.all[n%size] = nil
		}
		step := make([]uint32, len(closed))
		for i, n := range Growth(closed, c.before) {
			step[i] = uint32(min(n, math.MaxUint32))
		}
		c.all[c.number%size] = step
	}
	c.number, c.before = number, slices.Clone(closed)
}

// since returns the sum of the steps that end after when.
func (c *closings) since(when time.Time) []int64 {
	sum, size := Growth(c.now, c.before), int64(len(c.all))
	for n := max(when.Unix()/c.every, c.number-size); n < c.number; n++ {
		for i, closed := range c.all[n%size] {
			sum[i] += int64(closed)
		}
	}
	return sum
}
