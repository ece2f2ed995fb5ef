// Package pebble is the embedded store: a pebble database in a directory, for nodes that need no other service.
//
//	Append ─────────────────────────> op ─> what waits, in one batch ─> journal, one fsync ─> memtable ─> answers: by who appends,
//	Delete, Ack, PutToken … ────────> op ─>                                                              or by the committer
//	ReadGroup, Claim …              ─> pebble, then a lazy op: written in its turn, synced with the next that is not lazy
//	Range, Info, Token …            ─> pebble
//	sweeper                         ─> reads along the records, has the committer remove what is due
//	reclaimer                       ─> merges tables when much of them was removed
//
// It promises what channel.Store asks for (store/storetest). What was acknowledged survives a crash of the process, a power failure, and a disk that
// is full or fails: the store then refuses new messages and recovers by itself (fence.go). The time to open it, and its memory, do not depend on how
// much is stored.
//
// # Commits
//
// Batches are committed one after the other with one fsync each, by the goroutine that appends, or by a committer if none does: handing work over
// costs two switches of threads. A batch is written to a journal of ours first, then to pebble's memtables. Pebble's own log is off: it needs two
// more goroutines for each commit. When a journal is full, all memtables become tables, and its file is used again. When the store is opened, the
// journals are read into pebble. The changed record of a key is only in the journal and in memory until then, at most 2,048 of them: half of what a
// memtable would have to sort. Journals are filled with zeros before they are written, since a sync is fastest if the file does not grow.
//
// An append is acknowledged when the journal has it. Its messages reach the memtable later, through a
// backlog that another goroutine inserts in sorted chunks (backlog.go). A reader of messages first
// waits until the backlog is inserted, so it sees every message that was acknowledged. While
// pebble stalls writes because tables are written too slowly, such readers wait, too.
//
// # Growth
//
// No call takes longer because much is stored. The number of keys is counted once after the store was opened, then kept. Keys of which all was deleted
// are remembered for 30 days, so a listing may return short pages where there are many. The sweeper rests after a walk that found little, the longer the
// more keys there are; new messages that expire soon end the rest. It does not sync what it removes: after a crash it removes that again.
//
// The space of what was removed comes back when pebble merges tables, which it does while more is written. If that stops, because the disk is full or
// nobody pushes, the reclaimer ends the journals and merges all tables, a piece at a time, if a good part of them is garbage.
//
// # Failures of the disk
//
// When a write fails, pebble calls Logger.Fatalf, and would otherwise report success for a message that is lost. Fatalf therefore marks the store as
// failed: the batch gets an error, and the store closes and is opened again, with a back-off. Below min_free_bytes, messages are refused before the
// disk is full. Pebble creates and removes the markers that name its files before it syncs the directory (mended upstream in
// cockroachdb/pebble#5915), so the store syncs the directory before each of these steps. TestPowerLosses simulates power failures at random
// operations, on a disk in memory.
//
// # Idempotency keys
//
// They are stored in generations, one per window (idempotency_window), and removed as a range: about 36 bytes of disk and 10 µs of CPU time each,
// with message keys of 10 bytes.
//
// # Consumer groups
//
// Groups are on disk only: a record for each group, each consumer and each pending message. A million offline clients need no memory. Ack and
// changes of groups wait for their commit, in one batch with the appends. Deliveries and claims are written without a sync of their own, but before
// the acknowledgement in the journal: an acknowledged delivery is never lost, and others are delivered again after a crash. Messages are read before
// the committer is asked; if another consumer was faster, the next messages are delivered. There is no index of pending messages by consumer:
// listing those of one reads all pending messages of the group, about max_stored_per_key at most, since beyond that those whose message no longer
// exists are forgotten, oldest first.
//
// Lag is always exact: one pass over the messages of a key counts it for all groups. EntriesRead is unknown until the first delivery of a new or
// moved group, and then known only if the delivery began before all stored messages or ended at the last one. Then it counts deliveries, and is
// corrected when the group has caught up.
//
// # Format
//
// The directory has a format number: 4 (idempotency keys), 3 (journal), 2 (consumer groups), 1. A store with an older number is converted when it is
// opened; an unknown one is refused.
package pebble
