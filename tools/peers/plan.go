package main

import "slices"

// section is a table of the page. It has a row for each subject of each workload.
type section struct {
	id        string   // names its place on the page and the file of its plot
	plot      string   // is the title of its plot, or "" if it has none
	column    string   // is the title of the column with the subjects, if that is not "Server"
	metrics   []metric // are the columns; the plot shows the first
	base      subject  // if set, adds a column with the first metric divided by that of this subject
	workloads []workload
}

// metric is a figure that gopush-bench reports.
type metric struct {
	name           string  // is its name in the JSON of gopush-bench
	divisor        float64 // is the divisor that converts it to the unit of the title
	title          string  // includes the unit
	digits         int     // is the number of decimal places
	higherIsBetter bool    // means that a higher value is better
}

// workload is a load that is applied to each of its subjects.
type workload struct {
	id       string // is also the name of its file in bench/results
	title    string
	args     string // are the arguments of gopush-bench or a call of crowdTool, without the subject
	subjects []subject
}

// cost returns a metric of which a lower value is better.
func cost(name, title string, digits int) metric { return metric{name, 1, title, digits, false} }

// perSecond returns a rate.
func perSecond(name, what string) metric { return metric{name, 1, what + " per second", 0, true} }

// millis returns a metric that is reported in microseconds and shown in milliseconds.
func millis(name, title string, digits int) metric {
	return metric{name, 1000, title + " (ms)", digits, false}
}

// The metrics that several tables share.
var (
	cpuPerDelivery     = cost("cpu_us_per_delivery", "CPU time per delivery (µs)", 2)
	cpuPerMessage      = cost("cpu_us_per_delivery", "CPU time per message (µs)", 1)
	cpuPerPush         = cost("cpu_us_per_push", "CPU time per push (µs)", 2)
	cpuPerConnection   = cost("cpu_us_per_connection", "CPU time per connection (µs)", 1)
	bytesPerConnection = cost("bytes_per_connection", "Bytes per connection", 0)
	resumeSeconds      = cost("seconds", "Time until all clients have caught up (s)", 2)
	crowdSeconds       = cost("seconds", "Time to serve the crowd (s)", 2)
	deliveryRate       = perSecond("deliveries_per_second", "Deliveries")
	messageRate        = perSecond("messages_per_second", "Messages")
	pushRate           = perSecond("pushes_per_second", "Pushes")
	medianLatency      = millis("latency.p50_us", "Median latency", 2)
	p99Latency         = millis("latency.p99_us", "p99 latency", 2)
	medianReply        = millis("answered.p50_us", "Median reply time", 2)
	singleReply        = cost("answered.p50_us", "Median reply time (µs)", 0)
	redisBytesPerKey   = cost("redis_bytes_per_key", "Redis memory per key (bytes)", 0)
	p99Reply           = millis("answered.p99_us", "p99 reply time", 2)
)

func broadcastMetrics() []metric {
	return []metric{cpuPerDelivery, deliveryRate, millis("latency.p99_us", "p99 latency", 0)}
}

func unicastMetrics() []metric {
	return []metric{cpuPerMessage, messageRate, medianLatency, p99Latency}
}

func connectMetrics() []metric {
	return []metric{cpuPerConnection, perSecond("connections_per_second", "Connections"), millis("latency.p99_us", "p99 time to subscribe", 0)}
}

// sections returns everything that is measured. The loads are sized so that a run lasts a few
// seconds.
func sections() []section {
	return slices.Concat(keySections(), []section{broadcastSection(), centrifugeSection(), unicastSection(), crowdSection(), idleSection(), connectSection(), connectSDKSection(), resumeSection()}, protocolSections(), redisSections(), clusterSections(), storeSections())
}

// workloads returns the workloads of all sections.
func workloads() (all []workload) {
	for _, s := range sections() {
		all = append(all, s.workloads...)
	}
	return all
}

// The two broadcasts that several tables share.
const (
	broadcastOneInFlight   = "broadcast -n 10000 -m 32"
	broadcastEightInFlight = "broadcast -n 10000 -m 48 --window 8 --pipelined"
)

func broadcastSection() section {
	return section{
		id: "broadcast", plot: "Broadcast to 10,000 subscribers (lower is better)", metrics: broadcastMetrics(), base: baseline,
		workloads: []workload{
			{"broadcast-1", "1 message in flight", broadcastOneInFlight, append([]subject{baseline, gopushTCP, gopushWS, gopushSSE, gopushTLS, gopushEpoll}, brokers()...)},
			{"broadcast-8", "8 messages in flight", broadcastEightInFlight, append([]subject{baseline, gopushTCP, gopushWS}, brokers()...)},
		},
	}
}

func centrifugeSection() section {
	both := []subject{gopushSDK, centrifugeLibrary}
	return section{
		id: "centrifuge", metrics: broadcastMetrics(), base: centrifugeLibrary,
		workloads: []workload{
			{"centrifuge-1", "1 message in flight", broadcastOneInFlight, both},
			{"centrifuge-8", "8 messages in flight", broadcastEightInFlight, both},
		},
	}
}

func unicastSection() section {
	return section{
		id: "unicast", plot: "Messages to 2,000 keys with one subscriber each (lower is better)", metrics: unicastMetrics(),
		workloads: []workload{
			{"unicast-http", "4 HTTP publishers", "unicast -n 2000 -m 40000", []subject{gopushTCP, gopushWS, nchan}},
			{"unicast-rate", "4 HTTP publishers, 5,000 messages per second", "unicast -n 2000 -m 25000 --rate 5000", []subject{gopushTCP, gopushWS, nchan}},
			{"unicast-pipelined", "1 pipelined publisher", "unicast -n 2000 -m 100000 -p 1 --pipelined", append([]subject{gopushTCP, gopushWS, gopushPubSub.withLabel("gopush, Redis protocol")}, brokers()...)},
			{"unicast-stored", "64 HTTP publishers, stored on disk", "unicast -n 2000 -m 40000 -p 64 --expire 3600", []subject{gopushTCP}},
		},
	}
}

// crowdTool is the program of tools/crowd, which prints its results as gopush-bench does.
const crowdTool = "bin/crowd"

func crowdSection() section {
	subjects := append([]subject{gopushOneThread, gopushTwoThreads}, nchanByThreads()...)
	return section{
		id: "crowd", metrics: []metric{medianLatency, p99Latency, crowdSeconds},
		workloads: []workload{
			{"crowd-broadcast", "10 broadcasts to 10,000 clients", crowdTool + " --load broadcast -n 10000", subjects},
			{"crowd-connect", "10,000 clients connect", crowdTool + " --load connect -n 10000", subjects},
			{"crowd-tls", "3,000 clients connect with TLS", crowdTool + " --load tls -n 3000", subjects},
		},
	}
}

// idleID names the only workload that measures memory and no time.
const idleID = "idle"

func idleSection() section {
	subjects := append([]subject{gopushTCP, gopushWS, gopushTLS, gopushWSS, gopushSDK.withLabel("gopush, Centrifuge protocol")}, brokers()...)
	subjects = append(subjects, centrifugeLibrary,
		gopushStreams.withLabel("gopush, blocked XREAD").withFlags("--store memory"), redisStreams.withLabel("Redis, blocked XREAD").withFlags("--store memory"))
	million := metric{bytesPerConnection.name, (1 << 20) / 1e6, "Extrapolated to a million connections (MiB)", 0, false}
	return section{
		id: "idle", plot: "Memory of an idle connection (lower is better)", metrics: []metric{bytesPerConnection, million},
		workloads: []workload{{idleID, "2,000 to 18,000 connections", "idle --steps 2000,18000", subjects}},
	}
}

func connectSection() section {
	return section{
		id: "connect", base: baseline,
		metrics:   connectMetrics(),
		workloads: []workload{{"connect", "10,000 connections", "connect -n 10000", append([]subject{baseline, gopushTCP, gopushWS, gopushTLS}, brokers()...)}},
	}
}

func connectSDKSection() section {
	both := []subject{gopush, centrifugeLibrary}
	return section{
		id: "connect-sdk", base: centrifugeLibrary, metrics: connectMetrics(),
		workloads: []workload{
			{"connect-sdk", "Without TLS", "connect -n 5000 --protocol presence", both},
			{"connect-sdk-tls", "With TLS", "connect -n 5000 --protocol presence-tls", both},
		},
	}
}

func resumeSection() section {
	return section{
		id:        "resume",
		metrics:   []metric{resumeSeconds, cost("cpu_us_per_device", "CPU time per client (µs)", 0)},
		workloads: []workload{{"resume", "15,000 clients", "resume -n 15000 --backlog 10", []subject{gopushTCP, gopushWS}}},
	}
}
