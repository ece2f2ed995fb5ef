// Package instore implements the node registry in the shared store (cluster.registry = store). It
// works with every store that implements [store.Leases].
//
// Each process has one lease, which expires unless the process renews it within the session
// timeout. If several processes have the same node name, the one whose lease began first serves.
//
//	timer, Join, Leave, Refresh ─> read the roster ─> correct the secret and the lease ─> report
//
// A store has no watches, so one goroutine reads all leases about once per second. Nodes that join
// or leave also announce that on their links, and the other nodes then read the leases at once.
//
// An outage of the store lets all leases expire. A process that has seen an outage, or has lost its
// own lease, therefore keeps reporting the known nodes for one more session timeout. Leases do not
// protect the order of messages; the store's epochs do.
//
// # The secret
//
// Unless a secret is configured, the nodes use the one in the store. A secret begins with the time
// of its creation, and of two secrets, the store keeps the older one. A node offers its secret
// whenever the store has none or a younger one, and adopts the secret that the store then has.
//
// So running nodes write their secret back when the store has lost it. If a new node was faster
// and has created another secret, they replace that secret, and the new node adopts theirs. A
// wrong clock can make the new secret win instead, but all nodes still end up with the same one.
package instore
