// Package redis is the store that the nodes of a cluster share: Redis 7.0 or later, as a single server, behind Sentinels, or as a Redis Cluster.
//
//	Append ──> calls of append.lua, each for up to 64 keys ──> one pipeline for each server ──> WAIT, if asked for ──> results
//
// lua/record.lua describes what is stored for a key. All of it has one hash tag, so it is in one slot of a Redis Cluster: a stream of messages with
// the entry IDs MS-SEQ, a record, consumer groups, and the owner of the key.
//
// Each method is one call of a script, so it is atomic for each key, whichever nodes call. Redis keeps what it acknowledged as well as it is configured to: with
// appendfsync always also through a power failure, with everysec all but the last second.
//
// # Errors
//
// Appends of several keys are a pipeline. The client library does not retry: a second try would get ErrOrder because of its own first one. If Redis
// refused an append, or never got it, the error is ErrUnavailable. If the connection broke, or no answer came in time, it is ErrUnknown.
//
// Twice a second, Redis is asked whether it accepts writes; of a Redis Cluster, each master. If it does not, messages are refused immediately,
// without delaying those for other masters. A Redis that has lost its data is noticed: its records begin at that moment, so clients get gap notices.
//
// # Replicas
//
// With redis.wait_replicas, WAIT follows on the same connection after everything that is reported as durable: messages, acknowledgements and changes
// of groups, tokens, owners of keys, and new epochs. The limit of IDs is an exception, since without it all nodes would stop. What is read to be
// released waits, too (channel.Firm): something is written first, which the replicas of a master that was replaced while it was halted no longer
// acknowledge. So a failover loses nothing that was acknowledged or given to subscribers. Deliveries of groups, and reads of history (XRANGE,
// XREAD), do not wait.
//
// # Expiry and memory
//
// No reader gets an expired message. The limit per key removes expired ones first: those that expire before an older one are in a sorted set. Redis
// forgets a stream soon after its last message has expired, or, if it has groups, together with the record.
//
// Pending messages are in Redis's own consumer groups (XCLAIM with our time and count). The position and counts of a group are stored beside them,
// because Redis returns them only for all groups at once.
//
// An idempotency key is a name that expires by itself, with 196 bytes of memory: a million pushes a day need 190 MiB. Shorten idempotency_window if
// that is too much. The owner of a key is remembered for a week.
//
// # Epochs
//
// The epoch and all limits of IDs are in one slot, so that no limit moves while an epoch begins. If Redis has lost the epoch, the nodes that are in
// it report it, and IDs then begin above the highest limit that is left.
package redis
