package gateway

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
)

// Delivery latency is measured only for a sample of the messages, because reading the clock for
// each would add noticeably to the cost of delivery. A message ID is a timestamp, so it shows
// whether a sample is due without reading the clock:
//
//	a pass ends ─> choose, by ID ─> the batch is sent ─> record reads the clock ─> Latencies

// latencySampleInterval is the minimum time between two messages whose latency a loop measures. It
// is expressed as a difference of message IDs, which are timestamps.
const latencySampleInterval = int64(5 * time.Millisecond / message.IDTick)

// latencySampler chooses the messages that a loop measures. The holder of the loop's lock owns it.
type latencySampler struct {
	last    int64 // ID of the message that was measured last
	pending int64 // ID of the message to measure after the batch is sent; 0 if none
}

// choose selects m for measurement if a sample is due. IDs can also go backwards, because messages
// come from other nodes too, whose clocks may be behind.
func (t *latencySampler) choose(m *message.Message) {
	if since := m.ID - t.last; since >= latencySampleInterval || since <= -latencySampleInterval {
		t.last, t.pending = m.ID, m.ID
	}
}

// record adds to s the latency of the message that choose selected, if any. It must be
// called after the message has been sent.
func (t *latencySampler) record(s *Latencies) {
	if t.pending != 0 {
		s.add(time.Since(message.IDTime(t.pending)))
		t.pending = 0
	}
}

// latencyBounds are the upper bounds of the buckets of Latencies, in microseconds. One more bucket
// has no upper bound.
var latencyBounds = [...]int64{
	50, 70, 100, 150, 200, 300, 500, 700, 1000, 1500, 2000, 3000, 5000, 7000, 10_000, 15_000, 20_000, 30_000, 50_000, 70_000,
	100_000, 150_000, 200_000, 300_000, 500_000, 700_000, 1_000_000, 2_000_000, 5_000_000, 10_000_000,
}

// LatencyBounds returns the upper bounds of the buckets that Latencies.Counts returns. The last
// bucket has no bound and is not included.
func LatencyBounds() []time.Duration {
	bounds := make([]time.Duration, len(latencyBounds))
	for i, micros := range latencyBounds {
		bounds[i] = time.Duration(micros) * time.Microsecond
	}
	return bounds
}

// Latencies is a histogram of the time from when a message got its ID until it was written to its
// subscribers' sockets. The loops write it, and any goroutine may read it.
type Latencies struct {
	counts [len(latencyBounds) + 1]atomic.Int64 // number of measured messages in each bucket
	sum    atomic.Int64                         // sum of all measured latencies, in nanoseconds
}

func (s *Latencies) add(elapsed time.Duration) {
	// A latency can be negative, because the clocks of nodes differ and a clock may be set back.
	elapsed = max(elapsed, 0)
	bucket, _ := slices.BinarySearch(latencyBounds[:], (elapsed + time.Microsecond - 1).Microseconds())
	s.counts[bucket].Add(1)
	s.sum.Add(int64(elapsed))
}

// Counts appends the number of messages in each bucket to dst and returns the result.
func (s *Latencies) Counts(dst []int64) []int64 {
	for i := range s.counts {
		dst = append(dst, s.counts[i].Load())
	}
	return dst
}

// deliverySeconds exports Latencies as a Prometheus histogram.
type deliverySeconds struct {
	latencies *Latencies
	desc      *prometheus.Desc
}

func newDeliverySeconds(of *Latencies) deliverySeconds {
	return deliverySeconds{of, prometheus.NewDesc("gopush_delivery_seconds",
		"Time from when a message got its ID until an event loop had sent it to the loop's subscribers. Each loop samples at most one message every 5 ms.", nil, nil)}
}

// Describe implements prometheus.Collector.
func (d deliverySeconds) Describe(descs chan<- *prometheus.Desc) { descs <- d.desc }

// Collect implements prometheus.Collector.
func (d deliverySeconds) Collect(metrics chan<- prometheus.Metric) {
	count, buckets := uint64(0), make(map[float64]uint64, len(latencyBounds))
	for i, n := range d.latencies.Counts(nil) {
		if count += uint64(n); i < len(latencyBounds) {
			buckets[float64(latencyBounds[i])/1e6] = count
		}
	}
	metrics <- prometheus.MustNewConstHistogram(d.desc, count, time.Duration(d.latencies.sum.Load()).Seconds(), buckets)
}
