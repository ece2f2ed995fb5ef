// Package channel orders the messages of each key. It assigns message IDs, stores messages, hands
// them to the key's subscribers in ID order, and decides when a push is acknowledged.
//
//	Publish ─> bucket ─> channel ── unstored ─────────────────────┐
//	                        │                                     ├─> emit ─> Sink.Post
//	                        └─ stored ─> appender ─> Store ───────┘
//
// The package guarantees the following:
//
//   - The messages of a key are emitted in the order of their IDs.
//   - A stored push is acknowledged only after the store has committed it.
//   - A subscriber is posted every message above the start ID that Subscribe returned.
//   - A key without subscribers and pushes uses no memory, except for a few thousand recently used
//     keys.
//
// The package knows neither sockets nor message formats: a subscriber is a number that a [Sink]
// understands. To write a store, see package [gopush/internal/store].
//
// # Parts
//
// A [Hub] consists of these parts. Each owns its state, and has files that are named after it.
//
//   - The table finds the [Channel] of a key, the node's object for that key. It is divided into
//     buckets, which are selected by a seeded hash of the key. Each bucket has one lock.
//   - The clock assigns message IDs (also epoch.go).
//   - The emitter posts messages to the sinks (also pattern.go).
//   - The loader brings a channel up to date with the store before its pushes get IDs.
//   - The appender stores pushes, and acknowledges them.
//   - The reader reads the store for clients that resume.
//   - The relay tracker handles keys that other nodes own.
//   - The limits reject keys, messages and subscribers that exceed a setting.
//
// A push begins in publish.go. schedule.go passes its channel between loaders and appenders.
//
// # Terms
//
//   - A sink receives emitted messages for its subscribers. It is an event loop, or the links to
//     other nodes.
//   - A message has an ID, and the ID of the key's previous stored message (prev).
//   - An unstored message has an expiry of 0. It is emitted, but never stored.
//   - To emit a message is to post it to the sinks that have subscribers of its key.
//   - The high-water mark (Channel.highWater) is the ID up to which a key has been emitted.
//   - The start ID is where a subscription begins. Messages above it will be posted. Messages up to
//     it are in the store, or were unstored.
//   - The ID limit is the highest ID that the node may assign. It is saved in the store.
//   - A listener is a subscriber, a blocking read, another node that receives the key's messages,
//     or a pin that a resume holds while it reads the store.
//   - A relay is a channel whose key another node owns. The feed is the sequence of messages that
//     the owner sends to it over a link.
//   - An epoch is a period in which each key of a shared store has at most one owner (epoch.go).
//   - To claim a key is to register this node as its owner in a shared store. A claim is valid for
//     one epoch at most.
//   - An append has an unknown outcome while the node does not know whether the store has applied
//     it. It is abandoned if the node has stopped waiting for it, although it may still arrive.
//
// # States of a key
//
// A channel is in one of five states. The code has no variable for them: they are combinations of
// the bits in Channel.state.
//
//	        push, or another node follows              push to be stored
//	┌──────┐             ┌─────────┐ caught up  ┌─────────┐         ┌───────────┐
//	│ cold │────────────>│ syncing │───────────>│ leading │────────>│ appending │
//	└──────┘             │         │<───────────│         │<────────│           │
//	                     └─────────┘  the store └─────────┘ stored, └───────────┘
//	                      │   ^   ^   has more    │         or refused    │
//	                      │   │   └───────────────│───────────────────────┘
//	            caught up │   │ gap in the feed,  │    conflict, or unknown outcome
//	            (a relay) │   │ or this node      │
//	                      v   │ becomes the owner │
//	                    ┌───────────┐             │ another node becomes the owner
//	                    │ following │<────────────┘
//	                    └───────────┘
//
// The states and their bits are:
//
//   - cold (neither loaded nor relayed): The last stored ID is not known. A push goes to a loader
//     first, unless it can be appended without a claim.
//   - syncing (scheduled for a loader, or needsSync or outcomeUnknown): A loader claims the key if
//     necessary, reads the store, and emits the messages that listeners have not seen. Pushes wait,
//     and messages of the feed are held back. If the read fails, a channel with listeners tries
//     again after a second.
//   - leading (loaded, and none of scheduled, needsSync, outcomeUnknown and relayed): This node
//     orders the key, and has emitted every stored message that it knows of. An unstored message is
//     emitted at once.
//   - appending (scheduled for an appender): One append is waiting or in progress. Later pushes
//     wait for it, including unstored ones.
//   - following (relayed, and positioned once it is known where the feed continues): Another node
//     orders the key. Messages arrive through [Hub.Feed] (relay.go).
//
// The bit notClaimed is independent of these states. It means that the key is not claimed in the
// current epoch, so the next push goes through syncing or is appended without a claim. A cold
// channel becomes a relay directly if another node owns its key. A channel that nobody uses is
// removed, unless it is a relay.
//
// # Rules that keep messages in order
//
//   - Emit before unlocking. Sink.Post is called with the bucket locked, and that lock keeps the
//     key's order. Store calls and Sink.Flush are made without the lock.
//   - One goroutine works on a key at a time. The bit scheduled gives the channel to one loader or
//     one appender, so at most one append per key is in progress, apart from abandoned ones.
//   - Keep the high-water mark through every failure while anybody listens. A channel that forgot
//     it would skip the messages stored in the meantime, and no client would notice.
//   - Claim, then read, then emit. Only after the claim is the store's answer complete, and only
//     then may an unstored message get an ID above the last stored one.
//   - A new epoch causes no store call for a key until its next push. It only sets notClaimed in
//     every channel. The same happens once a day, so that the store does not forget the claims.
//   - Unstored messages are still emitted while the store is unreachable. In a cluster, this holds
//     for claimed keys. A single node also does it for other keys, unless an abandoned append may
//     still reach a shared store. If the outcome of an append is unknown, unstored messages get
//     IDs below it.
//   - Never skip a stored message silently. If subscribers have missed one that cannot be posted in
//     order, they are disconnected. They resume, and get the message or a gap notice.
//
// # Storing
//
// An append contains all pushes that arrived during the previous one. IDs and prev are assigned
// when the append is built. An unstored message is emitted at once, unless a stored push to the
// same key is in progress. Then it waits for that push, at most for StoreTimeout, so that messages
// keep the order of their pushes.
//
// An appender stores the pushes of many keys in one call (appender.go). A local store has one
// appender, and a shared store has eight. Appenders are woken when an event loop has started all
// the pushes that it has read, so that pushes that arrived together are stored together. If the
// store never blocks (Config.Instant), the pushing goroutine does the work itself.
//
// An appender reads the store only to resolve a conflict with another node. All other reads before
// an append are made by loaders (loader.go), so that no unstored message waits for another key's
// commit. With a shared store, up to 512 loaders run at a time, and their claims and lookups are
// combined into batch calls (batcher.go). A stored push to a key without listeners usually needs no
// loader: it is appended without a claim, in one round trip (unclaimed.go).
//
// After ErrUnknown, the message may be in the store, or may arrive there later. The push fails, and
// the hub reads the key and emits what it finds before any other message of the key. Otherwise a
// subscriber that had seen a higher ID would never get the message, although a retry of the push
// would report it as stored. If the store does not answer within StoreTimeout, unstored messages
// get IDs below that of that message, or fail if no such ID is left. This lasts until no
// abandoned append can reach the store any more.
//
// Idempotency keys are stored with their message, never in the memory of a node. A push can
// therefore be retried at any node, even after a crash. A duplicate emits nothing. If its original
// ID is higher than any that the hub knows, another node has stored it, so the hub reads the store
// first. Entries that follow a duplicate in the same append refer to an ID that does not exist, and
// are built again.
//
// # IDs after a crash
//
// A node assigns IDs only up to the ID limit, which it has written to the store beforehand
// (clock.go). After a restart, IDs begin above every limit found there. An ID that a client has
// seen is thus never assigned again, even if its message was unstored. If the store fails, the
// limit stays where it is: IDs fall behind the clock, and unstored messages are still delivered.
// The limit is raised only when IDs come close to it, so an idle node writes nothing, and the first
// push after a pause waits for that write. The clock is a parameter, so that tests can set it.
// Within a process it never goes back.
//
// In a cluster, the IDs of stored messages never fall behind the clock, because a client that
// subscribes while the store and the key's owner do not answer starts at a position that is taken
// from the clock. Such an ID may pass the limit. Later unstored messages of that key then fail
// until the limit has been raised.
//
// # IDs that the caller chooses
//
// XADD can ask for an ID. The ID must be at most an hour ahead of the clock, and above all stored
// messages. If the key has subscribers, it must also be above the high-water mark, or they would
// miss the message. Without subscribers, only stored messages count, so that a stream with old IDs
// can be copied. One case has no gap notice: an offline client that has seen an unstored message
// with a higher ID does not get the new message.
//
// A key that is ahead of the clock continues with its last ID plus 4. Neither its bucket nor the
// limit changes, because one such ID would then move all keys of the bucket ahead, even after a
// restart. This is safe because the store checks every new ID against the key's last one. For an
// unstored message of such a key, the limit is raised first, and the bucket remembers the ID when
// the channel is removed.
//
// # Resume
//
// The start ID of a subscriber is the high-water mark. A resuming client first subscribes, and then
// reads pages of 64 KiB (or one larger message) from the store, up to the high-water mark. A page
// never goes further, because unstored messages may still have to be posted before the stored ones
// above the mark. Messages that are posted in the meantime wait, and package gateway merges both
// sequences by ID. The subscriber has caught up when it has read the store up to the high-water
// mark, and no waiting message above that mark was dropped. So a backlog of any length ends, even
// while new messages keep arriving.
//
// Most backlogs fit on one page. [Hub.ResumeShort] reads them in one round trip if the store
// implements [store.BacklogBatcher] (reader_backlog.go). If the store is [store.Replicated], a
// resume waits for the replicas before it returns a message that is less than a minute old and that
// the channel does not know yet, because a failover could still lose it (reader_replicas.go).
//
// An abandoned append may reach the store after messages with higher IDs were emitted. Subscribers
// have then missed its message. They are disconnected before anything else is posted, and get the
// message when they resume.
//
// # Loading and removing channels
//
// A channel learns its last stored ID once: at its first stored push, its first resume, or its
// first push with subscribers. Subscribe never waits for the store. An unused channel is removed,
// except that each bucket keeps up to 16 recent ones that know their last ID. Without them, the
// store would be read for each push to a busy key, which took 15 to 30 % of the CPU time of a push.
// An unstored push to a key without a channel creates no channel.
//
// # Patterns and blocking reads
//
// A pattern (PSUBSCRIBE) is a channel outside the buckets. The list of patterns is copied on every
// change. Each emitted message is compared with all patterns under the lock of its bucket. This
// takes 0.6 µs for 128 patterns that do not match, which is the reason for MaxPatterns. A pattern
// subscription has no start ID, cannot resume, and ignores prev. If its event loop already has the
// same pattern, a new subscriber may also get messages that were emitted just before it subscribed.
//
// A blocking read (XREAD BLOCK) follows its keys like a subscriber, but is not counted as one and
// uses stored messages only. It wakes up, compares IDs, and reads the store if necessary. Follow
// also returns the key's last stored ID, so that waiting at the end of a busy stream needs no read.
//
// # Keys of other nodes
//
// Before a client subscribes, this node must receive the key's messages, whichever node they are
// pushed on. So the node follows the key's owner or, if it has just become the owner, reads the
// store. That may take up to StoreTimeout. After that time the client subscribes anyway, and the
// messages that it misses until the owner can be followed are read from the store. relay.go
// describes relays, and epoch.go describes how a node becomes the owner of a key.
package channel
