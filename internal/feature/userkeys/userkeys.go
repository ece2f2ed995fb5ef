// Package userkeys keeps the index that lists the keys of each user. auth.Access.OwnerOf decides
// which user owns a key. To enter a key means to store its entry in the index.
//
// The index may list a key that is empty, but it never omits a key that has data:
//
//   - A write stores the key's entry before its data, or in the same commit (write.go). A node
//     caches which keys it has entered, so further writes do not touch the index (cache.go).
//   - Positions, marks and Web Push subscriptions need no entry, because their features already
//     list them by user. A listing merges these lists with the entries (list.go).
//   - A scan enters the keys that have no entry, because they are older than the index, or were
//     written under other settings (scan.go).
//   - Entries do not expire. An erasure, or the leader's periodic sweep (sweep.go), removes those
//     of empty keys, in a way that is safe during concurrent writes (remove.go).
//
// Entries do not expire with their messages, because every push would then have to renew one.
//
// An entry is an item without a value:
//
//	set             name                   version
//	keys:index:N    HASH(USER) CLASS KEY   when it was last written
//
// The hash chooses one of a fixed number of sets, so that the sweep can find all entries, and a
// Redis Cluster can spread them. The class separates a user's few inboxes from the many streams.
package userkeys

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/timed"
)

const (
	entrySetPrefix = "keys:index:"
	entrySets      = 64
	userHashBytes  = 8

	inboxClass = "i"
	otherClass = "o"
)

// Config configures an Index. All fields but Lease are required.
type Config struct {
	Access  func() *auth.Access
	Store   store.Backend
	Timeout time.Duration // for each call of Store
	Nodes   peers.Nodes
	Lease   Lease // nil unless the store is shared

	// KnownKeys returns keys that may belong to user without having an entry, in any order.
	KnownKeys func(ctx context.Context, user string) ([]string, error)
	// ScheduledKeys lists the keys that have scheduled pushes in pages, like store.Store.Keys.
	ScheduledKeys func(ctx context.Context, cursor string) (keys []string, next string, err error)
	// DataOf selects the items that are data of a key, such as marks.
	DataOf func(key string) []store.Span
	// RecordsOf selects the other items that an erasure must find, such as records of wake-ups.
	RecordsOf func(key string) []store.Span

	// Reserve returns the setting backend_reserve, in percent. The scan leaves that space free.
	Reserve func() int

	MaxCachedKeys int // each takes about 30 bytes
	// SweepInterval returns how often the leader removes the entries of empty keys.
	SweepInterval func() time.Duration
	Now           func() time.Time
	Log           *slog.Logger
}

// Lease describes the processes that share a store. *serving.Lease implements it.
type Lease interface {
	// IsHeldSince reports whether this process has held its lease without interruption since t. If
	// so, no other node has completed a peers.Command without it since then.
	IsHeldSince(t time.Time) bool
	// HasOtherRules reports whether a running process has another result of Index.Rules.
	HasOtherRules() bool
	// Refresh brings the result of HasOtherRules up to date.
	Refresh(ctx context.Context) error
}

// Index lists the keys of users. It is safe for concurrent use.
type Index struct {
	cfg        Config
	items      store.Items
	rules      atomic.Pointer[string]
	cache      *cache
	scanner    *scanner
	evict      peers.Command[eviction, string]
	inboxReads store.Combiner[store.Span, []store.Item]
}

// New returns an Index. Call Load before the node serves, and then Run.
func New(cfg Config) *Index {
	x := &Index{cfg: cfg, items: timed.Items(cfg.Store, cfg.Timeout)}
	x.rules.Store(new(rulesOf(cfg.Access())))
	x.cache = newCache(&x.cfg)
	x.scanner = &scanner{index: x}
	x.evict = peers.NewCommand(cfg.Nodes, "userkeys.evict", func(_ context.Context, e eviction) ([]string, error) {
		return x.cache.evict(e), nil
	})
	x.inboxReads.Call, x.inboxReads.Timeout = x.readSpans, cfg.Timeout
	return x
}

// Run does the background work until ctx ends.
func (x *Index) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { x.scanner.run(ctx) })
	wg.Go(func() { (&sweeper{index: x}).run(ctx) })
	wg.Wait()
}

// Rules returns a hash of the settings that decide which keys get entries, or "" if no key does.
func (x *Index) Rules() string { return *x.rules.Load() }

// Reload must be called after the result of Config.Access has changed. It does not block.
func (x *Index) Reload() {
	if rules := rulesOf(x.cfg.Access()); rules != x.Rules() {
		x.RequestScan()
		x.rules.Store(&rules)
		x.cache.clear()
	}
}

func rulesOf(access *auth.Access) string {
	rules := access.OwnershipRules()
	if rules == "" {
		return ""
	}
	hash := sha256.Sum256([]byte(rules))
	return hex.EncodeToString(hash[:8])
}

// lastLoss returns a number that grows whenever the store may have lost entries.
func (c *Config) lastLoss() int64 {
	id := store.Created(c.Store)
	if s, ok := c.Store.(store.Shared); ok {
		id = max(id, s.LastLoss().UpTo)
	}
	return id
}

// EntryOf returns the entry of key, and reports whether the key gets one.
func EntryOf(access *auth.Access, key string) (store.Item, bool) {
	user := indexedOwner(access, key)
	if user == "" {
		return store.Item{}, false
	}
	class := otherClass
	if access.IsPersonalInbox(key) {
		class = inboxClass
	}
	set, prefix := locate(user)
	return store.Item{Set: set, Name: prefix + class + key}, true
}

// indexedOwner returns the user under whom key is entered, or "". The channel of a Pusher user
// needs no entry, because its name follows from the user.
func indexedOwner(access *auth.Access, key string) string {
	user, isPersonal := access.OwnerOf(key)
	if user != "" && !isPersonal && access.Apps != nil && access.Apps.UserOfKey(key) != "" {
		return ""
	}
	return user
}

// entriesOf returns the entries of those keys that get one.
func (x *Index) entriesOf(keys []string, version int64) (entries []store.Item) {
	access := x.cfg.Access()
	for _, key := range keys {
		if entry, ok := EntryOf(access, key); ok {
			entry.Version = version
			entries = append(entries, entry)
		}
	}
	return entries
}

// locate returns the set that has the entries of user, and the prefix of their names.
func locate(user string) (set, prefix string) {
	hash := sha256.Sum256([]byte(user))
	return entrySet(int(hash[userHashBytes]) % entrySets), string(hash[:userHashBytes])
}

func entrySet(n int) string { return entrySetPrefix + strconv.Itoa(n) }

func keyOf(entry *store.Item) string {
	return entry.Name[min(len(entry.Name), userHashBytes+len(inboxClass)):]
}

func keysOf(entries []store.Item) []string {
	keys := make([]string, len(entries))
	for i := range entries {
		keys[i] = keyOf(&entries[i])
	}
	return keys
}
