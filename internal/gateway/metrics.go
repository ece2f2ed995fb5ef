package gateway

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
)

// Register registers the gateway's metrics with reg.
func (g *Gateway) Register(reg prometheus.Registerer) {
	s := &g.Stats
	counter(reg, "gopush_connections_accepted_total", "Connections accepted.", nil, &s.Accepted)
	counter(reg, "gopush_accept_failures_total", "Connections that could not be accepted because the node ran out of file descriptors or memory.", nil, &s.AcceptFailed)
	counter(reg, "gopush_accepts_paused_total", "New connections that waited because max_joining was reached.", nil, &s.AdmissionWaits)
	counter(reg, "gopush_connections_http_total", "Connections that an event loop handed over to Go's HTTP server (net/http).", nil, &s.HandedToHTTP)
	counter(reg, "gopush_connections_links_total", "Accepted connections that were identified as links from other nodes of the cluster.", nil, &s.HandedToLinks)
	counter(reg, "gopush_connections_rpc_total", "Connections that used the net/rpc protocol of gopush-cluster.", nil, &s.HandedToRPC)
	counter(reg, "gopush_http_loop_requests_total", "Pushes over HTTP that an event loop served, without net/http.", nil, &s.PushRequests)
	counter(reg, "gopush_subscribers_total", "Connections that subscribed to at least one key.", nil, &s.Subscribed)
	counter(reg, "gopush_drain_told_total", "Subscribers that were disconnected because the node was draining.", nil, &s.Drained)
	counter(reg, "gopush_heartbeats_total", "Heartbeats that the node has replied to.", nil, &s.Heartbeats)
	counter(reg, "gopush_deliveries_total", "Messages queued for connected subscribers at the time of the push. A message counts once per subscriber.", nil, &s.Delivered)
	counter(reg, "gopush_deliveries_resumed_total", "Missed messages that were queued for subscribers when they resumed.", nil, &s.Resent)
	counter(reg, "gopush_resumes_total", "Subscriptions that read missed messages from the store.", nil, &s.Resumes)
	counter(reg, "gopush_resume_gaps_total", "Gap notices sent to clients. A gap notice tells a client that some of the messages it missed are no longer stored.", nil, &s.Gaps)
	counter(reg, "gopush_dropped_slow_total", "Messages skipped for slow connections because of a policy in slow_consumers.", nil, &s.DroppedSlow)
	counter(reg, "gopush_fell_behind_total", "Times a slow subscriber was switched from live delivery to reading its remaining messages from the store.", nil, &s.SwitchedToCatchUp)
	counter(reg, "gopush_dropped_live_total", "Unstored messages dropped for subscribers that were catching up.", nil, &s.DroppedLive)
	reg.MustRegister(newDeliverySeconds(&s.Latencies))
	for _, r := range Reasons() {
		counter(reg, "gopush_connections_closed_total", "Connections closed or refused, by reason.",
			prometheus.Labels{"reason": r.String()}, &s.Closed[r])
	}
	counter(reg, "gopush_tls_handshakes_total", "TLS handshakes that succeeded.", nil, &s.Handshakes)
	counter(reg, "gopush_tls_handshakes_resumed_total", "TLS handshakes that succeeded by resuming a session.", nil, &s.HandshakesResumed)
	gauge(reg, "gopush_tls_handshakes", "TLS handshakes in progress.", g.tls.Pool.Workers)
	gauge(reg, "gopush_connections", "Open connections of all kinds.", g.limiter.Open.Load)
	gauge(reg, "gopush_connections_unproven", "Open connections that have sent no credential and have not subscribed.", g.limiter.Unproven.size)
	counter(reg, "gopush_connections_unproven_closed_total", "Connections without a credential that were closed to make room, because max_connections was reached.", nil, &g.limiter.Unproven.evicted)
	gauge(reg, "gopush_limit_reached", "1 if a limit per address or a share of max_memory_bytes has refused clients in the last minute, otherwise 0.", func() int64 {
		if g.CheckLimits() != nil {
			return 1
		}
		return 0
	})
	gauge(reg, "gopush_addresses", "Client addresses whose connections are counted for max_connections_per_address and max_handshakes_per_address.", g.limiter.Addresses.size)
	gauge(reg, "gopush_joining", "TLS handshakes, token checks and reads of missed messages that are in progress or queued. The limit is max_joining.", g.admission.Size)
	gauge(reg, "gopush_redis_connections_blocked", "Redis connections that wait for a message, for example in XREAD BLOCK.", s.Blocked.Load)
	gauge(reg, "gopush_io_uring_loops", "Event loops that send in batches with io_uring.", s.Rings.Load)
	gauge(reg, "gopush_memory_bytes", "Memory used by connections: queued output, incomplete input, and requests and resumes in progress.", g.MemoryUsed)
	gauge(reg, "gopush_memory_max_bytes", "Maximum memory for all connections together (max_memory_bytes).", g.memory.Limit)
	gauge(reg, "gopush_socket_memory_bytes", "Kernel memory for the clients' unread output, at the last measurement. The node measures when the amount may be high.", g.sockets.Measured)
	gauge(reg, "gopush_socket_memory_max_bytes", "Maximum kernel memory for unread output.", g.sockets.Limit)
	gauge(reg, "gopush_socket_memory_short", "1 while the node sends to clients a little at a time, to save kernel memory. That can begin at a quarter of the maximum.", func() int64 {
		if g.sockets.IsShort() {
			return 1
		}
		return 0
	})
	gauge(reg, "gopush_resumes_waiting", "Resuming subscriptions that are waiting for memory to read their missed messages.", s.WaitingForMemory.Load)
	gauge(reg, "gopush_requests_waiting", "Calls and HTTP reads that wait behind other requests for the same key.", g.keyQueues.Waiting.Load)
	counter(reg, "gopush_requests_shed_total", "Calls and HTTP reads that were not run, because they would have begun too late or their client had left.", nil, &g.keyQueues.Refused)
	gauge(reg, "gopush_inbox_bytes", "Bytes of message payloads that are queued for the event loops.", func() int64 {
		return g.loops.Sum(func(l *loop) int64 { return l.queue.bytes.Load() })
	})
}

func counter(reg prometheus.Registerer, name, help string, labels prometheus.Labels, v *atomic.Int64) {
	reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels},
		func() float64 { return float64(v.Load()) }))
}

func gauge(reg prometheus.Registerer, name, help string, v func() int64) {
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help},
		func() float64 { return float64(v()) }))
}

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
		count += uint64(n)
		if i < len(latencyBounds) {
			buckets[float64(latencyBounds[i])/1e6] = count
		}
	}
	metrics <- prometheus.MustNewConstHistogram(d.desc, count, time.Duration(d.latencies.sum.Load()).Seconds(), buckets)
}
