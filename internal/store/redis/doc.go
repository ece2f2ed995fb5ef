// Package redis is the store that the nodes of a cluster share. It needs Redis 7.0 or later, as a
// single server, behind Sentinels, or as a Redis Cluster.
//
//	Append ─> calls of append.lua ─> one pipeline per server ─> WAIT, if configured ─> results
//	          (up to 64 keys each)
//
// In this package, "key" alone means a gopush key, to which clients subscribe. Identifiers use the
// word "name" for a Redis key. lua/record.lua describes what is stored for each key: a stream of
// messages with entry IDs of the form MS-SEQ, a record with the key's last ID and counters,
// consumer groups, and the key's owner. All these Redis keys have the same hash tag, so they are in
// one slot of a Redis Cluster.
//
// Each change of a key is one script call or command, so it is atomic even if several nodes write.
// Durability depends on the configuration of Redis. With appendfsync always, acknowledged writes
// survive a power failure. With everysec, the last second may be lost.
//
// # Parts
//
// A Store is made of parts. Each part owns its state, and uses only parts in lower rows:
//
//	monitor       checks Redis twice a second, and updates topology, dataTracker and caller
//	messageStore, groupStore, itemStore, tokenStore, epochStore, leaseStore
//	              turn the methods of the store's interfaces into scripts and commands
//	guard         admits a server once it has checked it for losses, with the help of the witness
//	dataTracker   knows which messages Redis may have lost
//	caller        runs scripts and commands, and fails at once while Redis is unreachable
//	replicaWaiter follows writes with WAIT
//	migrator      follows a slot that is moving
//	topology      knows the masters and their slots
//	pool          holds the connections and the goroutines
//
// # Errors
//
// The client library does not retry appends, because a second attempt would conflict with the first
// and get ErrOrder. If Redis refused an append or never received it, the error is ErrUnavailable.
// If the connection broke or no reply came in time, the error is ErrUnknown.
//
// Twice a second, the store checks whether Redis accepts writes. In a Redis Cluster, it checks each
// master. Calls to an unreachable server fail immediately, and do not delay calls to other masters.
// The check also detects that Redis has lost its data. The store then reports that it knows nothing
// about earlier messages, so clients that resume from before the loss get gap notices.
//
// # Going back in time
//
// A crash, a restore or a failover can leave Redis with older data. guard.go finds that before any
// script runs on the changed server. The loss is then one message ID in the stored term (term.go),
// which the scripts apply to every key as they read its record. So recovery takes the same time for
// any number of keys.
//
// # Hosted servers
//
// The store finds out what a server offers by trying it (trial.go). It works if scripts cannot call
// INFO (info.go), and keeps the replies to an idle node short (poll.go).
//
// # Replicas
//
// With redis.wait_replicas, every write that is reported as durable is followed by WAIT on the same
// connection. This covers messages, acknowledgements, changes of groups, tokens, items, owners of
// keys, and new epochs. ID limits are the exception, because one missing replica would otherwise
// stop all nodes.
//
// Reads of messages that will be emitted also wait (store.DurableReader). They include a dummy
// write, which detects a master that was replaced while it was halted: its replicas no longer
// acknowledge writes. So a failover loses nothing that was acknowledged or sent to subscribers.
// Deliveries to groups and reads of history (XRANGE, XREAD) do not wait.
//
// # Expiry and memory
//
// No reader gets an expired message. The limit per key removes expired messages first. To find
// them, a sorted set lists the messages that expire earlier than some older message. Redis removes
// a stream soon after its last message has expired or, if it has groups, together with the record.
// Until then, the appends to a key free its expired messages (lua/reclaim.lua).
//
// Pending entries are kept in Redis's own consumer groups, through XCLAIM with an explicit time and
// count. The position and counters of a group are stored separately, because Redis returns them
// only for all groups at once.
//
// Each idempotency key is stored as a Redis key with a TTL, and takes about 200 bytes of memory. A
// million pushes a day need 190 MiB. Shorten idempotency_window if that is too much. The SDKs' own
// keys last only for message.BriefIdemWindow. The owner of a key is kept for a week.
//
// # Items
//
// A set of items consists of three Redis keys in one slot, which lua/items.lua describes. So
// different sets spread over a Redis Cluster, but one set does not. Each write to a set removes
// some of its expired items, and Redis removes the whole set soon after its last item has expired.
//
// # Epochs
//
// The epoch and all ID limits are in one slot, so that no limit can change while an epoch begins.
// If Redis has lost the epoch, the store notices that when a running node passes its own epoch
// number. IDs then begin above the highest remaining limit.
package redis
