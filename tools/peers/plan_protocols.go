package main

// protocolSections returns the tables for the Pusher protocol, deltas, filters and Durable Streams.
func protocolSections() []section {
	return []section{pusherSection(), deltasSection(), filtersSection(), appendsSection(), readSection()}
}

// The metrics that these tables share with the summary.
var (
	bytesPerDelivery = cost("bytes_per_message", "Bytes per delivery", 0)
	cpuPerFiltered   = millis("cpu_us_per_message", "CPU time per message", 2)
	appendRate       = perSecond("figures.appends_per_s", "Appends")
	longReadTime     = cost("figures.long_ms", "Time to read 3,000 chunks (ms)", 2)
)

// durableServers returns the other servers of Durable Streams.
func durableServers() []subject {
	return []subject{peer("reference", "`@durable-streams/server`"), peer("caddy", "Caddy plugin")}
}

// pusherSection compares the Pusher protocol with the Centrifuge protocol, because gopush-bench
// cannot start another server of the Pusher protocol.
func pusherSection() section {
	sameNode := gopushSDK.withLabel("gopush, Centrifuge protocol")
	return section{
		id: "pusher", metrics: broadcastMetrics(), base: sameNode,
		workloads: []workload{{
			"pusher", "1 message in flight", "broadcast -n 10000 -m 16", []subject{gopushPusher, sameNode, libraryOwnProtocol},
		}},
	}
}

func deltasSection() section {
	return section{
		id: "deltas", metrics: []metric{cpuPerDelivery, bytesPerDelivery}, base: centrifugeLibrary,
		workloads: []workload{{"deltas", "1,000 subscribers", "deltas -n 1000 -m 60", []subject{gopush, centrifugeLibrary}}},
	}
}

func filtersSection() section {
	return section{
		id: "filters", metrics: []metric{cpuPerFiltered, messageRate}, base: centrifugeLibrary,
		workloads: []workload{{"filters", "10,000 subscribers", "filters -n 10000 -m 200", []subject{gopush, centrifugeLibrary}}},
	}
}

func appendsSection() section {
	pushes := subject{id: "push", label: "gopush, stored pushes", flags: "--subject push", isGopush: true}
	return section{
		id: "streams-appends", metrics: []metric{appendRate, cost("figures.cpu_us_per_append", "CPU time per append (µs)", 0)},
		workloads: []workload{{
			"streams-appends", "500 streams", "streams appends -n 500 --duration 2s", append([]subject{gopush, pushes}, durableServers()...),
		}},
	}
}

// readSection has short streams, because the other servers need minutes to write longer ones.
func readSection() section {
	return section{
		id: "streams-read", metrics: []metric{cost("figures.short_ms", "Time to read 300 chunks (ms)", 2), longReadTime},
		workloads: []workload{{"streams-read", "Closed streams", "streams read --chunks 300", append([]subject{gopush}, durableServers()...)}},
	}
}
