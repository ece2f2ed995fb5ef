// Package postgres is a store that keeps its data in PostgreSQL 15 or later, without extensions.
// Several nodes can share it. Package [gopush/internal/pg] provides the connections and decides
// whether a failed write may have been applied.
//
// # Calls
//
// The logic is in the PL/pgSQL functions in the directory sql, and a method is one call of such a
// function. So a method takes one round trip, a node that freezes holds no locks, and the server
// keeps its plans even behind a connection pooler. The functions take arrays, and handle all keys
// of a batch in a few statements. Their names end in a version, so that old and new nodes can run
// side by side during an upgrade. All times come from the node's clock.
//
// # Keys and messages
//
// The table keys has a row for each key. Whoever changes a key's messages or its owner first locks
// that row, and reads the key's state in a later statement. Keys are locked in byte order, so
// batches cannot deadlock. Reads take no locks.
//
// An append locks the row, but does not update it. While any old transaction is open, as during
// pg_dump, PostgreSQL keeps all versions of an updated row, and each append to a busy key would
// have to read them all. Instead, each message carries the key's record as it was after the append:
//
//	keys       last=20 length=2
//	messages   mid=10   mid=20   mid=30 length=3   mid=40 length=4   <- the current record
//
// The newest message has the current record if its ID is above the last ID in the row. Otherwise
// the row has it. Deletes, trims and sweeps copy the record into the row, because they may remove
// the newest message. The view records hides all this.
//
// # Expiry
//
// The row of a key says when the key has to be swept next. Every node regularly takes the keys that
// are due, skips those that are locked, and removes their expired messages. A key without messages
// is due when its record and its claim are no longer needed, and the sweep then drops the row.
//
// The messages of a key usually expire oldest first, so a sweep reads only what it removes. A
// message that expires before an older one is marked as early, and a partial index finds it. An
// idle store costs a few index lookups per sweep, whatever its size.
//
// # Other files
//
// Consumer groups, tokens, items and the leases of the cluster registry have their own tables and
// files. Every transaction first checks that the server has not been replaced by a failover or a
// restore; guard.go describes how the store then finds out whether data was lost.
package postgres
