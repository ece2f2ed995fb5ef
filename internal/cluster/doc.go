// Package cluster combines several nodes into one push service. It wraps this node's channels, so
// that a key of another node can be used like a local one.
//
//	Registry ─> nodes ─> ring: the owner of each key
//	push ──> owned here? channel.Hub : Link.Publish ─> its owner
//	subscribe ──> channel.Hub ── remote owner: Link.Follow ─> Message ─> Hub.Feed
//
// It guarantees the following:
//
//   - A push is applied at most once, and gets a reply whatever happens to the other node. While its
//     owner cannot be reached, it waits, and keeps its place among the pushes to its key.
//   - A subscriber gets the messages of a key in order and without an unreported gap, whichever
//     node owns the key and however the owner changes.
//   - If the registry cannot be reached, the last known ring stays in use.
//
// The package does not know how nodes find each other, or what a client connection is.
//
// # Terms
//
//   - A link is a connection to another node. A node describes itself on it with a link.Hello.
//   - A beat is the heartbeat interval of the links, 1 s by default.
//   - An inquiry is a question over a link. Its topic selects the handler, and its query is the
//     argument. If it asks for yes or no, an empty answer means no.
//   - A node is registered while the registry lists it. It has joined once the other nodes have
//     admitted it, and only then may it own keys (admission.go).
//   - An instance identifies one process. Several processes may have the name of one node: the first
//     one serves under that name, and the others stand by.
//   - A comet process is a server of gopush-cluster that holds clients' connections (comet.go).
//   - A sink is a receiver of messages from the hub: an event loop, or all links together. It must be
//     flushed after something was posted to it, so many functions return the sinks to flush.
//
// # Parts
//
// Each part owns its state, and uses only the parts below it in this list:
//
//	Cluster         creates the parts, and passes the events and requests of the links to them
//	Gateway         Keys for subscribers, next to comet processes of gopush-cluster
//	Keys            pushes, subscriptions and queries for the keys of all nodes
//	admission       joining and leaving; its voters ask whether the other nodes accept this one
//	takeovers       the nodes that have crashed, but are still registered
//	relays          the keys that this node receives from their owners
//	patterns        the patterns that this node follows at all other nodes
//	nonOwnerWrites  the keys whose owners must learn that this node has stored messages
//	Peers           requests to other nodes and processes
//	topology        which nodes exist and who owns each key, as an immutable view
//	staticList      the rules for a static list of nodes
//
// # Requests
//
// Every node accepts every request. The owner of a key orders, stores and delivers its messages.
// Reads, deletions, consumer groups and tokens need no owner: each node uses the shared store
// directly. A message crosses a link once per node, however many subscribers its key has there.
//
// # Relays
//
// Clients subscribe to the channel on their own node. If another node owns the key, the channel is
// a relay: it follows the key at the owner, which replies with the last ID that it emitted. The
// relay reads the messages that it lacks up to that ID from the store. New messages wait meanwhile
// (up to 256 messages or 256 KiB), so that all are emitted in order. If some messages no longer
// exist, the subscribers are disconnected, resume, and get a gap notice. This one procedure handles
// all changes of links and owners. A relay stays for 10 s after its last subscriber has left.
//
// A subscription is confirmed once the key is followed, so that every message pushed after the
// confirmation arrives, whichever node it is pushed on. If the owner cannot be reached, the
// subscription is confirmed anyway and begins at the last stored ID. If the store cannot be reached
// either, it begins at the current time minus one second, the allowed difference between clocks.
//
// # One owner at a time
//
// The ring says which node should own a key; the store says which node does. Before a node orders
// the messages of a key, it registers itself as the owner in the store, for the current epoch
// (channel/epoch.go). If another node is registered, the node begins a new epoch and tries again.
// So changes of the ring, partitions and outdated rings need no code of their own. While nodes
// disagree, they take turns: a node begins at most one epoch per eighth of store_timeout.
//
// A single node that uses Redis owns keys in the same way, so that appends abandoned by it or by
// its previous process cannot overtake later ones. For 20 minutes after a start or an abandoned
// append, it rejects unstored messages of keys that it does not own while Redis cannot be reached.
// It keeps the keys that it owns, and delivers their unstored messages. An unstored message without
// subscribers needs neither an owner nor the store, and its ID may also be given to another
// message.
//
// # Changes of the ring
//
// The ring is replaced as a whole. When this node gains a key that has subscribers, it first reads
// the key from the store. The old owner finishes its append and becomes a relay. A node with an
// outdated ring may forward a push to a node that no longer owns the key. That node stores the
// message and notifies the owner, which then reads the store.
//
// If the registry reports no nodes at all, the last known nodes stay. A node is not ready if all
// others refuse it because cluster.secret, certificates or common settings differ. A node that has
// had a link stays ready if only a single node refuses it.
//
// # Failures of nodes
//
// A node whose process has ended loses its keys at once (takeover.go). A node that is frozen, or
// whose machine has vanished, loses them when the registry removes it. Pushes wait meanwhile
// (waiting.go). A handler that detaches its context must use message.WithoutCancel, so that its
// waiting pushes are dropped when the caller leaves.
//
// # Processes outside the ring
//
// Peers.Apply and Keys.Kick reach every process that may have clients, which package serving
// lists, and name those that they could not reach (processes.go). A node that has lost the store or
// the registry while the others have not gives up its keys (cut_off.go). A node that has lost
// only a link reads the other node's messages from the store (unlinked_owners.go).
//
// # Patterns
//
// A pattern is followed at all other nodes. The node that stores a message, or emits an unstored
// one, posts it to the matching patterns. So a pattern gets each message once, and gets the
// messages of a key in order as long as the key's owner stays the same. Other nodes learn of a new
// pattern shortly after the subscription is confirmed.
//
// # Tests
//
// The tests run in simulated time (testing/synctest) over a network in memory. So no lock may be
// held during a wait, because that would stop the clock. Random failures are left to
// test/simulation.
package cluster
