// Package outbox pushes the messages that apps have queued with the SQL function gopush.push.
//
//	app's transaction ─> gopush.push ─> table outbox ─> Relay ─> Publish ─> any store
//	                                         ^            │
//	                                         └── delete ──┘
//
// # Exactly once
//
// The relay deletes a row only after its push was acknowledged. Each row has a random idempotency
// key, so the store ignores a push that is repeated after a crash, or by a second relay.
//
// # Order
//
// Rows become visible in the order of their commits, which is not the order of their IDs. So the
// relay works in passes. A pass takes a snapshot, waits until the commits in it are durable, and
// pushes the rows that are visible in it, in the order of their IDs. A row that commits in the
// meantime belongs to the next pass, even if its ID is lower. A pass looks only at the transactions
// that have ended since the previous snapshot. Its cost therefore does not depend on the deleted
// rows that PostgreSQL keeps while an old transaction is open.
//
// If a push fails, its key is blocked: the passes leave out all rows of that key. After a pause,
// the relay goes back to the last snapshot that left no row behind, and tries these keys again.
//
// # One reader
//
// Only the leader of a cluster reads the outbox. It also holds a lease in the database, in the name
// of its store. The lease keeps out nodes with another store, which would take a part of the rows.
// Nodes with the same store do not wait for each other's lease.
package outbox
