// Package store defines the contract between gopush and a store, the place where it keeps messages
// for clients that are offline. The implementations are in the subdirectories: memory, pebble,
// postgres (PostgreSQL) and redis. Package channel assigns message IDs and decides what to store. A
// store only checks and keeps what it is given.
//
// # Data model
//
// A key is the name that clients subscribe to: at most 255 bytes of UTF-8, compared byte by byte.
// For each key, a store keeps:
//
//   - Messages, ordered by ID. An ID is a positive int64 that is based on the time; see
//     [message.IDAt]. Each message names the ID of the key's previous stored message as its Prev,
//     which lets clients detect gaps. Payloads are arbitrary bytes. A message may have a [message.Meta],
//     which every read returns, and which counts towards byte limits as the payload does.
//   - A record ([Info]) with the key's last ID and counts. The record outlives the messages, so
//     that an ID is never used twice and a client can be told that it has missed something.
//   - The hashes of recent idempotency keys, each with the ID of its message ([IdemHash]).
//   - Which of its messages have replaced which others ([Versions]).
//   - Consumer groups ([Groups]) and the hashes of subscribers' tokens ([Tokens]).
//   - In a shared store, the registered [Owner]: the node that last claimed the key. It locks
//     out the other nodes, as [OwnedError] describes.
//
// Apart from keys, a store keeps one ID limit for each node ([IDLimits]), and the small durable
// data of features, such as revocations ([Items]). A shared store also keeps the current [Epoch].
// In a relational database, each of these kinds of data can be a table.
//
// Messages leave the store when they expire, when they are trimmed or deleted, and when their key
// has more than the setting max_stored_per_key or [Entry.MaxStored] allows. The store removes
// expired data by itself.
//
// A key is either ordinary or a stream ([Info.IsStream]). The messages of a stream have a
// [message.StreamMark], and expire at [message.Never]. They leave the store only together.
//
// # Interfaces
//
// Every store implements [Backend], which includes [Store], [Versions], [IDLimits], [Groups],
// [Tokens] and [Items]. A store is either local to its node, or implements all of [Shared].
// [Traits] describes it further. These interfaces are optional, but Shared includes the first
// three:
//
//	implement       if the store                                otherwise
//	Dated           knows when it was created or lost data      a new client may get a gap notice
//	Health          can tell that appends would fail            it is assumed to be healthy
//	DurableReader   may read messages that it can still lose    Range is used
//	LossChecker     may answer before it has noticed a loss     Created is taken as current
//	ItemAppender    can commit items together with messages     the items are written first
//	StreamScanner   decodes its messages from a local disk      Range is used
//	SyncDeferrer    syncs a local disk for each commit          each command of a pipeline waits
//	LagSkipper      blocks while it counts a group's lag        GroupsOf is used
//
// # Errors
//
// Callers act on the difference between two errors, so a store must not confuse them:
//
//   - [ErrUnavailable] means that nothing was changed. Examples are a refused connection, a full
//     disk, a transaction that was rolled back, and any read that fails.
//   - [ErrUnknown] means that a write may have been applied, or may still be applied. An example is
//     a timeout or a lost connection after COMMIT was sent. If in doubt, return this error.
//
// Wrap them with %w to add the cause. [ErrOrder], [DuplicateError] and [OwnedError] are no
// failures, but regular results of [Store.Append]. An unknown key is an error only for [Groups].
//
// # Concurrency and durability
//
// All methods must be safe for concurrent use, and should return soon after their context ends. A
// write must be durable when its method returns without an error, and every later read, on any
// node, must see it. Only the deliveries of consumer groups may be lost; see [Groups].
//
// A node usually has at most one append in progress for each key, but a store cannot rely on that.
// Another node may append to the same key, and an append that has timed out may arrive much later.
// So the checks of an entry (idempotency key, owner, Prev) and its write must be one atomic step,
// for example a transaction that locks the key's record. [Epochs.ClaimKey] must take the same lock.
// Different keys need no common order, and one call of Append may commit them separately.
//
// # Adding a store
//
//  1. Create a package in this directory. Package memory is the shortest example.
//  2. Implement [Store], [IDLimits], [Tokens] and [Items]. Take the clock as a parameter, so that
//     tests can set it.
//  3. Implement [Groups]. Package [gopush/internal/store/groups] has the rules of consumer groups,
//     and needs only a transaction on one group from the store. Package
//     [gopush/internal/store/lineage] does the same for [Versions].
//  4. Implement the rest of [Backend], and [Shared] if the store is shared. Run the tests of
//     package [gopush/internal/store/storetest] against the real database.
//  5. Implement [Source] and [Target] if the store is durable, and test them with storetest.RunCopy.
//  6. Add a value to the setting store in package config, with the settings of the new store.
//  7. Add a case to NewDriver in internal/config/stores; its fields say what the node needs to
//     know. The optional interfaces for backups and metrics are in internal/node/storage.go.
//  8. Add the package to onlyImportedBy in test/repository/arch_test.go.
package store
