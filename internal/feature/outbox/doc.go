// Package outbox implements a transactional outbox. An application (app) calls the SQL function
// gopush.push in its own transaction, and the function inserts a row into the outbox table. A
// [Relay], which runs in a gopush server (a node), reads the committed rows and pushes each row as
// a message to the row's key. A key is what clients subscribe to, like a topic elsewhere. The node
// keeps the messages in its store, which need not be PostgreSQL.
//
//	app's transaction ─> gopush.push ─> table outbox ─> Relay ─> Publish ─> any store
//	                                         ^            │
//	                                         └── delete ──┘
//
// # Exactly once
//
// The relay deletes a row only after the node has acknowledged its push. Each row has a random
// idempotency key, so the store ignores a push that is repeated after a crash or by a second relay.
// This does not hold for an unstored message, which has an expiry of 0 and goes only to the current
// subscribers. Such a message may be delivered more than once.
//
// # Order
//
// Rows become visible in the order of their commits, which is not the order of their IDs. The relay
// therefore cannot just remember the last ID, and works in passes instead. In each pass, it takes a
// snapshot, waits until the commits in the snapshot are durable, and pushes the rows that are
// visible in the snapshot, in the order of their IDs. A row that is committed in the meantime
// belongs to the next pass, even if its ID is lower.
//
// A pass normally looks only at the rows of transactions that have ended since the previous
// snapshot. Its cost therefore does not depend on the dead rows that PostgreSQL keeps while an old
// transaction is open. Once a minute, and after a database error, a pass looks at the whole table.
//
// Between the pages of a long pass, the relay also pushes the rows of small transactions, unless a
// large transaction has an earlier row with the same key. So a bulk update delays only its own keys.
// A row with the priority "low" counts as part of a large transaction. A row with the priority
// "high" always overtakes, and takes the earlier rows of its key along.
//
// If a push fails with a temporary error, the relay blocks its key: it skips all rows of that key,
// so that no later message overtakes the failed one. After a pause, the relay goes back to the last
// snapshot in which it skipped no row, and tries the blocked keys again. If a push fails with a
// permanent error, its row is rejected: it moves to the table outbox_rejected.
//
// Cancellations do not wait for a blocked key; see withdraw.go.
//
// # One reader
//
// Only the leader of a cluster reads the outbox. The leader also holds a lease in the database,
// which records the identity of the leader's store. The lease excludes nodes that use a different
// store, because the messages would otherwise be split between two stores. A node that uses the
// same store as the holder can take over the lease at once.
//
// The lease is free while its holder restarts. So the outbox also remembers fingerprints of its
// readers' secrets, and refuses the nodes of another environment; see environment.go.
//
// The relay polls the table. The function gopush.push takes no shared lock and sends no NOTIFY, so
// that the app's commits do not wait for each other. Hosting providers charge for a database's
// traffic, so the relay polls less often while the outbox is idle.
package outbox
