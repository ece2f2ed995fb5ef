package main

// keySections returns the tables in which gopush and the Centrifuge library store messages in
// Redis, and the table of a single push to PostgreSQL. "make bench-keys" selects their workloads by the
// prefix "keys-".
func keySections() []section {
	const million = "keys -k 1000000"
	const single = million + " -p 1 --pause 2ms --duration 2s"
	threeNodes := cluster("cluster-spread", "gopush, three nodes")
	onLoopback := subject{id: "gopush loopback", label: "gopush without the delay", flags: gopush.flags, isGopush: true}
	return []section{
		{
			id: "keys", plot: "Stored pushes with Redis as the store (higher is better)", base: centrifugeLibrary,
			metrics: []metric{
				pushRate, cost(cpuPerPush.name, "Server CPU time per push (µs)", 1),
				cost("redis_cpu_us_per_push", "Redis CPU time per push (µs)", 1),
				redisBytesPerKey,
				millis("delay_us", "Measured delay", 1),
			},
			workloads: []workload{
				{"keys-thousand", "1,000 keys, no delay", "keys -k 1000", []subject{gopush, centrifugeLibrary}},
				{"keys-million", "A million keys, no delay", million, []subject{gopush, centrifugeLibrary}},
				{"keys-1ms", "A million keys, 1 ms delay", million + " --delay 1ms", []subject{gopush, threeNodes, centrifugeLibrary}},
				{
					"keys-5ms", "A million keys, 5 ms delay, 1,024 publishers", million + " -p 1024",
					[]subject{gopush.withFlags("--delay 5ms"), onLoopback, centrifugeLibrary.withFlags("--delay 5ms")},
				},
			},
		},
		{
			id: "keys-single", base: centrifugeLibrary, metrics: []metric{singleReply},
			workloads: []workload{{"keys-single", "One push at a time", single, []subject{gopush, centrifugeLibrary}}},
		},
		{
			id: "keys-single-postgres",
			metrics: []metric{
				cost(singleReply.name, "Stored push (µs)", 0),
				cost("baseline."+singleReply.name, "Plain `INSERT` (µs)", 0),
				cost("unstored."+singleReply.name, "Unstored push (µs)", 0),
				cost("reply_by_insert_plus_unstored", "Ratio", 2),
			},
			workloads: []workload{{"keys-single-postgres", "One push at a time", single + " --store postgres", []subject{gopush}}},
		},
		{
			id: "keys-resume", base: centrifugeLibrary, metrics: []metric{resumeSeconds},
			workloads: []workload{{
				"keys-resume", "4,000 clients", "resume -n 4000 --backlog 1 --protocol centrifuge --store redis --delay 1ms",
				[]subject{gopush, threeNodes, centrifugeLibrary},
			}},
		},
	}
}
