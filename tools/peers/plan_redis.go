package main

// redisSections returns the tables in which the same Redis clients use a node and redis-server.
// "make bench-redis" selects their workloads by the prefix "redis-".
func redisSections() []section {
	pubSub, streams := []subject{gopushPubSub, redis}, []subject{gopushStreams, redisStreams}
	storing := []metric{pushRate, cpuPerPush, medianReply, p99Reply}
	return []section{
		{
			id: "redis-publish", metrics: unicastMetrics(), base: redis,
			workloads: []workload{
				{"redis-publish-1", "1 command per write", "unicast -n 1000 -p 8 --window 1024 -m 100000", pubSub},
				{"redis-publish-64", "64 commands per write", "unicast -n 1000 -p 8 --batch 64 --window 1024 -m 400000", pubSub},
			},
		},
		{
			id: "redis-memory", metrics: storing, base: redisStreams,
			workloads: []workload{
				{"redis-memory-1", "1 push in flight", "store --store memory -p 1 -m 60000", streams},
				{"redis-memory-64", "64 pushes in flight", "store --store memory -p 8 --batch 8 -m 400000", streams},
				{"redis-memory-512", "512 pushes in flight", "store --store memory -p 8 --batch 64 -m 400000", streams},
			},
		},
		{
			// With more messages, redis-server would rewrite its log during a run.
			id: "redis-disk", plot: "XADD, acknowledged on disk (higher is better)", metrics: storing, base: redisStreams,
			workloads: []workload{
				{"redis-disk-1", "1 push in flight", "store --store disk -p 1 -m 20000", streams},
				{"redis-disk-64", "64 pushes in flight", "store --store disk -p 8 --batch 8 -m 200000", streams},
				{"redis-disk-512", "512 pushes in flight", "store --store disk -p 8 --batch 64 -m 250000", streams},
			},
		},
		{
			id: "redis-wake", metrics: unicastMetrics(), base: redisStreams,
			workloads: []workload{{
				"redis-wake", "10,000 readers", "unicast -n 10000 -p 8 --random --window 64 -m 60000 --expire 3600 --store memory", streams,
			}},
		},
	}
}
