// Package network builds clusters for package proof in which the nodes, the registry, the stores,
// the subscribers and the pushers each run on their own host of a lab.Lab. It provides network
// faults between them: cuts, one-way cuts, packet loss and delay. These lead to situations such as
// a live node that others consider dead, two owners of one key, or a failover in a Redis Cluster.
//
//	clients ──┐      ┌── n1 ──┬── n2 ──┬── n3 ──┐    ┌── registry: etcd or ZooKeeper
//	pushers ──┴──────┴────────┴────────┴────────┴────┴── store: Redis, Cluster or Sentinel
package network
