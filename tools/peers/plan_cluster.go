package main

// clusterSections returns the tables that measure several nodes with one redis-server. "make
// bench-cluster" selects their workloads by the prefix "cluster-".
func clusterSections() []section {
	return []section{failoverSection(), relaySection(), forwardSection(), tenNodesSection()}
}

func failoverSection() section {
	ending := func(how, registry, label string) subject {
		return subject{id: how + " " + registry, label: label, flags: "--end " + how + " --registry " + registry}
	}
	return section{
		id: "cluster-failover", column: "Signal and discovery",
		metrics: []metric{
			cost("resumed_s", "All clients have resumed (s)", 2),
			cost("pushed_s", "The first push succeeds (s)", 2),
			cost("caught_up_s", "All clients have caught up (s)", 2),
			cost("refused", "Pushes refused", 0),
			cost("unknown", "Pushes with an unknown outcome", 0),
		},
		workloads: []workload{{"cluster-failover", "5,000 clients", "failover -n 5000 --session-timeout 6s", []subject{
			ending("term", "store", "SIGTERM, registry in the store"),
			ending("kill", "store", "SIGKILL, registry in the store"),
			ending("kill", "static", "SIGKILL, static list of nodes"),
			ending("kill", "zookeeper", "SIGKILL, ZooKeeper"),
			ending("kill", "etcd", "SIGKILL, etcd"),
		}}},
	}
}

func relaySection() section {
	oneNode := gopushTCP.withLabel("One node")
	return section{
		id: "cluster-broadcast", column: "Nodes", metrics: broadcastMetrics(), base: oneNode,
		workloads: []workload{{"cluster-broadcast-1", "1 message in flight", broadcastOneInFlight, []subject{oneNode, cluster("cluster", "Three nodes")}}},
	}
}

func forwardSection() section {
	both := []subject{cluster("cluster", "Owner"), cluster("cluster-wrong", "Another node")}
	return section{
		id: "cluster-forward", column: "Receiver of the pushes", metrics: []metric{messageRate, cpuPerMessage, medianLatency, p99Latency}, base: both[0],
		workloads: []workload{
			{"cluster-wrong-http", "16 HTTP publishers, unstored", "unicast -n 2000 -m 40000 -p 16", both},
			{"cluster-wrong-stored", "64 HTTP publishers, stored", "unicast -n 2000 -m 40000 -p 64 --expire 3600", both},
		},
	}
}

func tenNodesSection() section {
	return section{
		id: "cluster-crowd", column: "Nodes",
		metrics: []metric{
			{"latency.max_us", 1e6, "Time until the last subscriber has the message (s)", 2, false},
			deliveryRate, cpuPerDelivery,
			{"node_resident_bytes", 1 << 20, "Memory of the largest node (MiB)", 1, false},
		},
		workloads: []workload{{"cluster-crowd", "100,000 subscribers", "broadcast -n 100000 --nodes 10 -m 5", []subject{cluster("cluster", "Ten nodes")}}},
	}
}
