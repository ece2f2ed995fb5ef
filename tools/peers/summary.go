package main

import (
	"slices"
	"strings"
)

// equalWithin is the relative difference up to which the summary calls two servers equal.
const equalWithin = 0.1

// headline is a row of the summary. It compares gopush with the best of its rivals.
type headline struct {
	title    string
	workload string
	metric   metric
	ours     subject
	rivals   []subject
}

func headlines() []headline {
	sdk, streams := []subject{library}, []subject{redisStreams}
	return []headline{
		{"Broadcast to 10,000 subscribers, 1 message in flight", "broadcast-1", cpuPerDelivery, gopushTCP, brokers()},
		{"Broadcast to 10,000 subscribers, 8 messages in flight", "broadcast-8", cpuPerDelivery, gopushTCP, brokers()},
		{"Broadcast to 10,000 Centrifuge clients, 1 message in flight", "centrifuge-1", cpuPerDelivery, gopushSDK, sdk},
		{"Idle TCP connection", idleID, bytesPerConnection, gopushTCP, brokers()},
		{"Idle Centrifuge client", idleID, bytesPerConnection, gopushSDK, sdk},
		{"Connect and subscribe", "connect", cpuPerConnection, gopushTCP, brokers()},
		{"One subscriber per key, HTTP publishers", "unicast-http", messageRate, gopushTCP, []subject{nchan}},
		{"One subscriber per key, HTTP publishers", "unicast-http", p99Latency, gopushTCP, []subject{nchan}},
		{"One subscriber per key, pipelined publisher", "unicast-pipelined", cpuPerMessage, gopushTCP, brokers()},
		{"One subscriber per key, pipelined publisher", "unicast-pipelined", messageRate, gopushTCP, brokers()},
		{"A million keys stored in Redis, no delay", "keys-million", pushRate, gopush, sdk},
		{"A million keys stored in Redis, 1 ms delay", "keys-1ms", pushRate, gopush, sdk},
		{"4,000 Centrifuge clients resume from Redis", "keys-resume", resumeSeconds, gopush, sdk},
		{"`XADD` on disk, 1 push in flight", "redis-disk-1", pushRate, gopushStreams, streams},
		{"`XADD` on disk, 512 pushes in flight", "redis-disk-512", pushRate, gopushStreams, streams},
		{"`XADD` in memory, 512 pushes in flight", "redis-memory-512", pushRate, gopushStreams, streams},
	}
}

// summary returns the table with which the page begins.
func summary(outcomes map[string]*outcome) string {
	var b strings.Builder
	header(&b, []string{"Load", "Figure", "gopush", "Best other server", "Ratio of gopush to the other", "Better"})
	for _, h := range headlines() {
		row(&b, append([]string{h.title, h.metric.title}, h.cells(outcomes[h.workload])...))
	}
	return b.String()
}

// cells returns the medians of gopush and of its best rival, their ratio, and the better server.
func (h headline) cells(o *outcome) []string {
	measured := slices.DeleteFunc(slices.Clone(h.rivals), func(s subject) bool { return len(h.metric.of(o.of(s.id))) == 0 })
	ours := o.of(h.ours.id)
	if len(measured) == 0 || len(h.metric.of(ours)) == 0 {
		return []string{"–", "–", "–", "not measured"}
	}
	value := func(s subject) float64 { return median(h.metric.of(o.of(s.id))) }
	best := measured[0]
	for _, s := range measured {
		if h.metric.isBetter(value(s), value(best)) {
			best = s
		}
	}
	ratio, better := value(h.ours)/value(best), best.label
	switch {
	case ours.faults() != "":
		better = "gopush failed"
	case max(ratio, 1/ratio) < 1+equalWithin:
		better = "about equal"
	case h.metric.isBetter(ratio, 1):
		better = "gopush"
	}
	return []string{
		number(value(h.ours), h.metric.digits) + ours.faults(),
		best.label + ": " + number(value(best), h.metric.digits) + o.of(best.id).faults(),
		number(ratio, 2), better,
	}
}

// isBetter reports whether a is a better value than b.
func (m metric) isBetter(a, b float64) bool {
	if m.rate {
		return a > b
	}
	return a < b
}
