// Package channel decides the order of messages: which clients subscribe to which key, which message of a key follows which, and when a push is
// done.
//
//	Publish ─> bucket ─> channel ── unstored ───────────────────────┐
//	                        │                                       ├─> release in the order of IDs ─> Sink.Post
//	                        └─ stored: wait ─> appender ─> Store ───┘
//	Subscribe ─> bucket ─> channel: from this ID on, everything is posted
//
// It promises:
//
//   - The messages of a key are released in the order of their IDs.
//   - A stored push is answered after its commit.
//   - A subscriber is posted every message above the barrier that it got from Subscribe.
//   - A channel without subscribers and pushes uses no memory, except for a few thousand that were stored to last.
//
// The package does not know sockets or the formats of messages: a subscriber is a number that a Sink understands.
//
// # Words
//
//	channel    the node's object for one key
//	hub        all channels of a node
//	bucket     a part of the channels, by the seeded hash of the key, with one lock
//	sink       gets released messages for its subscribers: an event loop, or the links to other nodes
//	mid, prev  ID of a message, and of the key's previous stored message
//	live only  unstored: a message with expire 0
//	release    give a message to the sinks that have subscribers of its key
//	barrier    where a subscription begins: messages above it will be posted, those up to it are in the store or were unstored
//	relay      a channel whose key another node owns; its messages come from there
//
// # Storing
//
// One append per key is in progress. It has all pushes that came during the previous one; mid and prev are assigned when it is built. An unstored
// message gets them when it is released: at once, or after a stored push of the same key that is in progress, at most StoreTimeout later. The order
// then is that of the pushes.
//
// One appender stores for all keys (appender.go). It never reads from the store: loaders do that (load.go), so that no unstored message waits for
// another key's commit. It is woken when an event loop has started all pushes that it read, so that pushes that came together are stored together.
// If the store never waits (Config.Instant), the pushing goroutine does the appender's work.
//
// After ErrUnknown, the message may be in the store, or get there later. The push fails, and the hub reads the key's last message and releases what
// it finds, before anything else of the key. Otherwise a subscriber that has a higher ID would never get it, although the caller who repeats the
// push is told that it is stored. If the store cannot answer within StoreTimeout, unstored messages get IDs below that of the unknown message, or
// fail if there is no room, until no append that was given up can reach the store any more.
//
// Idempotency keys are stored with their message, never in the memory of a node: a push can be repeated at any node, also after a crash. Nothing is
// released for a duplicate. If its ID is higher than what the hub knows, another node has stored it, so the hub reads the store first. Entries
// behind a duplicate in the same append refer to an ID that does not exist, and are built again.
//
// # IDs after a crash
//
// A node assigns no ID above a limit that it has written to the store before (clock.go). After a restart, IDs begin above every limit found there,
// so an ID that a client has, also of an unstored message, is never assigned again. If the store fails, the limit stays: IDs fall behind the clock,
// and unstored messages are still delivered. The limit moves only when IDs come close to it, so an idle node writes nothing, and the first push
// after a pause waits for it. The clock is a parameter, so that tests can set it. Within a process it never goes back.
//
// In a cluster, the IDs of stored messages never fall behind the clock, because a client that
// subscribes while the store and the key's owner do not answer starts at a position that is taken
// from the clock. Such an ID may pass the limit. Later unstored messages of that key then fail until
// the limit has been moved.
//
// # IDs that the caller chooses
//
// XADD can ask for an ID. It must be at most an hour ahead of the clock, above all stored messages, and above what was released to current
// subscribers: below their barrier they would miss it. Without subscribers, only stored messages count, so that a stream of old IDs can be copied.
// One case has no gap notice: an offline client that has a higher ID of an unstored message does not get the new one.
//
// A key that is ahead of the clock continues with its last ID plus 4. Neither its bucket nor the limit changes: one such ID would otherwise move all
// keys of the bucket ahead, also after a restart. This is safe because stored IDs are read from the store before a key gets new ones. For an
// unstored message of such a key, the limit is moved first, and the bucket remembers its ID when the channel is forgotten.
//
// # Resume
//
// The barrier of a subscriber is the last released ID. The subscriber first subscribes, then reads pages of 64 KiB (or one message) from the store,
// up to the last released ID. A page never goes further: there may be stored messages before which unstored ones are still to be posted. What is
// posted meanwhile waits, and both are merged by ID (package gateway). When the store was read up to the last released ID and nothing that waited was
// dropped above it, the subscriber is live. So a backlog of any length ends, also while new messages keep coming.
//
// If the store later has an older message than what was released (an append that was given up and arrived late), subscribers have missed it. They
// are disconnected before anything else is posted. They resume and get it.
//
// # Loading and forgetting channels
//
// A channel reads its last stored ID from the store once: before its first stored push, its first resume, or its first push with subscribers.
// Subscribing without a resume never waits for the store. A channel that is not used is forgotten, except for the 16 of each bucket that were used
// last and know their last ID: without them, the store would be asked for each push to a busy key, which took 15 to 30 % of the CPU time of a push.
// An unstored push to a key without a channel changes nothing.
//
// # Patterns and blocking reads
//
// A pattern (PSUBSCRIBE) is a channel outside the buckets. The list of patterns is replaced as a whole. Each released message is compared with all
// patterns under the lock of its bucket: 128 patterns that do not match take 0.6 µs, hence MaxPatterns. A pattern has no barrier, cannot resume, and
// prev means nothing to it. If others of its event loop have the same pattern, a new subscriber may also get what was released just before.
//
// A blocking read (XREAD BLOCK) follows its keys like a subscriber, but is not counted as one and gets stored messages only. It wakes up, compares
// IDs, and reads the store if necessary. It also learns the key's last stored ID immediately, so that waiting at the end of a busy stream needs no
// read.
//
// # Keys of other nodes
//
// Before a client subscribes, messages of the key must arrive at this node, wherever they are pushed: its owner is followed, or, at a new owner, the
// store is read. That may take up to StoreTimeout. Then the client subscribes anyway, and gets from the store what it misses until the owner can be
// followed. relay.go has what a relay does, epoch.go how a node becomes the owner of a key.
package channel
