package main

import (
	"slices"
	"strings"
)

// A row is a figure of the manual. It compares some subjects under one load.
type row struct {
	title    string
	load     load
	metric   metric
	subjects []subject // the first is gopush
}

// A load is a command that measures a subject. It is sized so that a run lasts a few seconds.
type load struct {
	id   string // is also the name of its file in bench/results
	args string // are the arguments of gopush-bench or a call of crowdTool, without the subject
}

// rounds returns how often each subject runs the load, unless the flag -runs is set.
func (l load) rounds() int {
	switch {
	case strings.HasPrefix(l.id, "private-"): // Some of these races are close.
		return 7
	case l == idle, l == handshakes: // Memory hardly varies, and the other load pools its own runs.
		return 1
	}
	return 3
}

// A metric is a figure that gopush-bench reports.
type metric struct {
	name           string  // is its name in the JSON of gopush-bench
	divisor        float64 // converts it to the unit of the title
	title          string  // includes the unit
	digits         int     // is the number of decimal places
	higherIsBetter bool
}

// cost returns a metric of which a lower value is better.
func cost(name, title string, digits int) metric { return metric{name, 1, title, digits, false} }

// perSecond returns a rate.
func perSecond(name, what string) metric { return metric{name, 1, what + " a second", 0, true} }

// millis returns a metric that is reported in microseconds and shown in milliseconds.
func millis(name, title string, digits int) metric {
	return metric{name, 1000, title + " (ms)", digits, false}
}

// Several rows share these metrics.
var (
	cpuPerDelivery     = cost("cpu_us_per_delivery", "CPU time for each (µs)", 1)
	cpuPerPush         = cost("cpu_us_per_push", "CPU time for each (µs)", 1)
	cpuPerConnection   = cost("cpu_us_per_connection", "CPU time for each (µs)", 1)
	bytesPerConnection = cost("bytes_per_connection", "Memory (bytes)", 0)
	bytesWithKernel    = cost("bytes_per_connection_with_kernel", "With the kernel's share (bytes)", 0)
	resumeSeconds      = cost("seconds", "Time until all have caught up (s)", 2)
	deliveryRate       = perSecond("deliveries_per_second", "Deliveries")
	messageRate        = perSecond("messages_per_second", "Messages")
	pushRate           = perSecond("pushes_per_second", "Pushes")
	p99Latency         = millis("latency.p99_us", "p99 latency", 2)
	medianReply        = millis("answered.p50_us", "Median reply time", 2)
)

// The arguments of most loads with private messages begin with one of these.
const (
	unstored = "unicast -n 2000 -p 1 --pipelined"
	stored   = "unicast -n 2000 --expire 3600 --store disk"
)

// Several tables share these loads.
var (
	idle            = load{"idle", "idle --steps 2000,18000"}
	singleBroadcast = load{"broadcast-1", "broadcast -n 10000 -m 20"}
	handshakes      = load{"crowd-tls", crowdTool + " --load tls -n 3000 --runs 10"}
	pipelined       = load{"private-64", "unicast -n 2000 -m 80000 -p 1 --pipelined"}
	largeEnglish    = load{"private-16k", unstored + " -m 20000 --size 16000 --content english"}
	storedWaiting   = load{"private-stored-64", stored + " -m 30000 -p 64"}
	storedInFlight  = load{"private-stored-1024", stored + " -m 60000 -p 1 --pipelined --window 1024"}
)

// crowdTool is the program of tools/crowd, which prints its results as gopush-bench does.
const crowdTool = "bin/crowd"

// headlineRows returns the main figures of the Comet server, for gopush and each broker.
func headlineRows() []row {
	all := []subject{gopushTCP, redis, nats, mosquitto, nchan}
	bursts := load{"broadcast-8", "broadcast -n 10000 -m 32 --window 8 --pipelined"}
	return slices.Concat(
		rowsOf("An idle connection", idle, all, bytesPerConnection, bytesWithKernel),
		rowsOf("Broadcasts to 10,000, one at a time", singleBroadcast, all, deliveryRate, cpuPerDelivery),
		rowsOf("Broadcasts in bursts of eight", bursts, all, deliveryRate, cpuPerDelivery),
	)
}

// privateRows returns the figures of private messages, for gopush and the brokers.
func privateRows() []row {
	var (
		all      = []subject{gopushTCP, redis, nats, mosquitto, nchan}
		fastest  = []subject{gopushTCP, redis, nats}
		synced   = []subject{gopushTCP, redisBoth, jetStreamSynced}
		unsynced = []subject{gopushTCP, jetStreamDefault}
	)
	return slices.Concat(
		rowsOf("Synced to disk, 1,024 in flight", storedInFlight, synced, messageRate, cpuPerDelivery),
		rowsOf("The same, but NATS syncs only every two minutes", storedInFlight, unsynced, messageRate),
		rowsOf("Synced to disk, 64 waiting publishers", storedWaiting, synced, messageRate, cpuPerDelivery),
		rowsOf("The same, but NATS syncs only every two minutes", storedWaiting, unsynced, messageRate),
		rowsOf("Unstored, 1,024 in flight", load{"private-1024", unstored + " -m 100000 --window 1024"}, fastest, messageRate),
		rowsOf("Unstored, 64 in flight", pipelined, all, messageRate, cpuPerDelivery),
		rowsOf("The same with 2 kB of JSON", load{"private-2k", unstored + " -m 60000 --size 2000 --content english"}, fastest, messageRate),
		rowsOf("The same with 16 kB of JSON", largeEnglish, fastest, messageRate),
		rowsOf("The same in Chinese", load{"private-16k-chinese", unstored + " -m 20000 --size 16000 --content chinese"}, fastest, messageRate),
	)
}

// summaryRows returns the further figures, of which the manual shows gopush and its best rival.
func summaryRows() []row {
	const singlePush = "keys -k 1000000 -p 1 --pause 2ms --duration 2s --store postgres"
	var (
		brokers    = []subject{redis, nats, mosquitto, nchan}
		sdk        = []subject{gopushSDK, centrifugeLibrary}
		library    = []subject{gopush, centrifugeLibrary}
		webSocket  = []subject{gopushWS, nchan}
		crowd      = []subject{gopush.withThreads(2), nchan.withThreads(1), nchan.withThreads(2)}
		oneThread  = []subject{gopush.withThreads(1), nchan.withThreads(1)}
		twoThreads = []subject{gopush.withThreads(2), nchan.withThreads(2)}
		connecting = load{"crowd-connect", crowdTool + " --load connect -n 10000"}
		xadd       = []subject{gopushStreams, redisStreams}
		durable    = []subject{gopush, peer("reference", "`@durable-streams/server`"), peer("caddy", "Caddy plugin")}
	)
	return slices.Concat(
		rowsOf("Single broadcasts without io_uring", singleBroadcast, append([]subject{gopushEpoll}, brokers...), cpuPerDelivery),
		rowsOf("Connect and subscribe", load{"connect", "connect -n 10000"}, append([]subject{gopushTCP}, brokers...), cpuPerConnection),
		rowsOf("Private messages from HTTP to WebSocket", load{"unicast-http", "unicast -n 2000 -m 40000"}, webSocket, messageRate, p99Latency),
		rowsOf("The same at 5,000 a second", load{"unicast-rate", "unicast -n 2000 -m 15000 --rate 5000"}, webSocket, p99Latency),
		rowsOf("Private messages during broadcasts", load{"crowd-broadcast", crowdTool + " --load broadcast -n 10000"}, crowd, p99Latency),
		rowsOf("The same while 10,000 clients connect, with one thread each", connecting, oneThread, p99Latency),
		rowsOf("The same with two threads each", connecting, twoThreads, p99Latency),
		rowsOf("Private messages during 3,000 TLS handshakes, with one thread each", handshakes, oneThread, p99Latency),
		rowsOf("The same with two threads each", handshakes, twoThreads, p99Latency),

		rowsOf("An idle Centrifuge client", idle, sdk, bytesPerConnection, bytesWithKernel),
		rowsOf("Single broadcasts to Centrifuge clients", singleBroadcast, sdk, cpuPerDelivery),
		rowsOf("Deltas of a 4 kB document", load{"deltas", "deltas -n 1000 -m 60"}, library,
			cpuPerDelivery, cost("bytes_per_message", "Bytes for each delivery", 0)),
		rowsOf("A single push to PostgreSQL", load{"keys-single-postgres", singlePush}, []subject{gopush, insertPlusUnstored}, medianReply),

		rowsOf("Pipelined `PUBLISH`", pipelined, append([]subject{gopushPubSub}, brokers...), messageRate),
		rowsOf("`XADD` on disk, one at a time", load{"redis-disk-1", "store --store disk -p 1 -m 10000"}, xadd, pushRate),
		// With more messages, redis-server would rewrite its log during a run.
		rowsOf("`XADD` on disk, 512 in flight", load{"redis-disk-512", "store --store disk -p 8 --batch 64 -m 250000"}, xadd, pushRate, cpuPerPush),
		rowsOf("`XADD` in memory, 512 in flight", load{"redis-memory-512", "store --store memory -p 8 --batch 64 -m 400000"}, xadd, pushRate),

		rowsOf("500 Durable Streams with live readers", load{"streams-appends", "streams appends -n 500 --duration 2s"}, durable,
			perSecond("figures.appends_per_s", "Appends")),
		// The stream is short, because the other servers need minutes to write a longer one.
		rowsOf("Reading a stream of 3,000 chunks", load{"streams-read", "streams read --chunks 300"}, durable,
			cost("figures.long_ms", "Time (ms)", 2)),
	)
}

// storeRows returns the figures that compare gopush's stores. Each store syncs a message to disk
// before the push is acknowledged.
func storeRows() []row {
	store := func(label, flags string) subject {
		return subject{id: label, label: label, flags: gopush.flags + " --store " + flags}
	}
	stores := []subject{store("Embedded", "disk"), store("Redis", "redis-disk --delay 1ms"), store("PostgreSQL", "postgres --delay 1ms")}
	return slices.Concat(
		rowsOf("512 concurrent pushes to a million keys", load{"stores-rate", "keys -k 1000000 -p 512 --duration 2s"}, stores, pushRate),
		rowsOf("A single push", load{"stores-single", "keys -k 1000000 -p 1 --pause 2ms --duration 1s"}, stores, medianReply),
		rowsOf("4,000 clients resume, with 10 messages each", load{"stores-resume", "resume -n 4000 --backlog 10"}, stores, resumeSeconds),
	)
}

// clusterRows returns what a cluster of three nodes costs, beside one node. Rates would say
// nothing, because all nodes share the cores of one machine.
func clusterRows() []row {
	cpu := cost("cpu_us_per_delivery_with_store", "CPU time for each delivery (µs)", 1)
	setups := []subject{
		{id: "one node", label: "One node", flags: "--subject gopush --store disk"},
		{id: "one node, redis", label: "One node and Redis", flags: "--subject gopush --store redis-disk"},
		{id: "three nodes", label: "Three nodes and Redis", flags: "--subject cluster-spread --store redis-disk"},
	}
	return slices.Concat(
		rowsOf("Stored private messages from 64 waiting publishers", load{"cluster-private", "unicast -n 2000 -m 15000 -p 64 --expire 3600"}, setups, cpu),
		rowsOf("Unstored broadcasts to 6,000, one at a time", load{"cluster-broadcast", "broadcast -n 6000 -m 20"}, setups, cpu),
	)
}

// rowsOf returns a row for each metric. Only the first one has the title.
func rowsOf(title string, l load, subjects []subject, metrics ...metric) (rows []row) {
	for _, m := range metrics {
		rows = append(rows, row{title, l, m, subjects})
		title = ""
	}
	return rows
}

// A workload is a load with all the subjects that some row needs.
type workload struct {
	load
	subjects []subject
	progress metric // is printed after each run
}

// workloads returns everything that is measured.
func workloads() (all []workload) {
	for _, r := range slices.Concat(headlineRows(), privateRows(), summaryRows(), storeRows(), clusterRows()) {
		i := slices.IndexFunc(all, func(w workload) bool { return w.load == r.load })
		if i < 0 {
			i, all = len(all), append(all, workload{load: r.load, progress: r.metric})
		}
		for _, s := range r.subjects {
			if !slices.ContainsFunc(all[i].subjects, func(other subject) bool { return other.id == s.id }) {
				all[i].subjects = append(all[i].subjects, s)
			}
		}
	}
	return all
}
