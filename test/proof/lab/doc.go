// Package lab simulates a network of hosts on one machine, so that tests can break it. Each host is
// a Linux network namespace with its own address, and all hosts are connected to one switch. A
// process on a host uses the host's address and ports, and can reach only the other hosts.
//
//	host n1 10.77.0.1 ──┐                        ┌── host store 10.77.0.4
//	host n2 10.77.0.2 ──┼── switch (a namespace) ┼── host registry 10.77.0.5
//	host n3 10.77.0.3 ──┘                        └── host clients 10.77.0.6 ── test's sockets
//
// Packets between any two hosts can be rejected, dropped or delayed. This works for each
// direction separately and also affects open connections. The namespaces have no names, so the
// kernel removes them with all their contents when their last process exits or is killed. The
// machine's own network is not changed.
//
// The package requires Linux, root, iproute2 and nftables.
package lab
