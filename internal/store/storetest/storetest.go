package storetest

import (
	"maps"
	"sync"
	"testing"
	"time"

	"gopush/internal/store"
)

// Store is the interface that a store must implement to be tested.
type Store interface {
	store.Store
	store.Groups
	store.Tokens
	store.IDLimits

	Traits() store.Traits
	// SetMaxStoredPerKey changes Config.MaxStoredPerKey, with effect from a key's next append.
	SetMaxStoredPerKey(n int)
	// SetMaxDevicesPerKey limits the groups of a key and the consumers of a group; 0 means no
	// limit.
	SetMaxDevicesPerKey(n int)
	// SetIdempotencyWindow sets the window for later appends. It is initially
	// store.DefaultIdempotencyWindow.
	SetIdempotencyWindow(d time.Duration)
}

// Config contains the settings with which a test opens a store.
type Config struct {
	// MaxStoredPerKey limits the messages of a key; 0 means no limit. An append drops expired
	// messages first, then the oldest.
	MaxStoredPerKey int
	Now             func() time.Time // Now is the clock that the store must use.
	// Dir is a directory of this test. A store that is reopened with the same Dir must have all its
	// data.
	Dir string
}

// Open opens the store in cfg.Dir, or an empty store if there is none. The tests close it.
type Open func(t *testing.T, cfg Config) Store

// Run tests that the stores that open returns keep the contract of store.Store,
// store.Groups, store.Tokens and store.IDLimits, and of store.Epochs and store.BacklogBatcher
// where they have them.
func Run(t *testing.T, open Open) {
	tests := groupTests()
	maps.Copy(tests, duplicateTests())
	maps.Copy(tests, epochTests())
	maps.Copy(tests, map[string]func(*testing.T, Open){
		"append/chains":                  appendChains,
		"append/order":                   appendOrder,
		"append/many keys":               appendManyKeys,
		"append/one bad key of many":     appendOneBadKey,
		"append/one key many times":      appendOneKeyManyTimes,
		"append/big":                     appendBig,
		"append/too late":                appendTooLate,
		"append/concurrently":            appendConcurrently,
		"append/racing for one key":      appendRace,
		"range/bounds":                   rangeBounds,
		"range/limits":                   rangeLimits,
		"range/expired":                  rangeExpired,
		"range/caller owns what it gets": rangeOwned,
		"range/similar keys":             rangeSimilarKeys,
		"backlog/messages":               backlogMessages,
		"backlog/strict limits":          backlogLimits,
		"backlog/expired and deleted":    backlogRemoved,
		"backlog/many keys":              backlogManyKeys,
		"info/record":                    infoRecord,
		"info/since":                     infoSince,
		"info/forgotten after 30 days":   infoForgotten,
		"info/mids of long ago":          infoOfLongAgo,
		"delete/some":                    deleteSome,
		"delete/all":                     deleteAll,
		"trim":                           trim,
		"trim/with an append":            trimWithAppend,
		"trim/with appends at once":      trimWithAppends,
		"exists":                         exists,
		"cap/newest stay":                capNewest,
		"cap/expired go before living":   capExpiredFirst,
		"cap/more at once than the cap":  capAtOnce,
		"cap/expiry in any order":        capMixed,
		"cap/changed":                    capChanged,
		"keys/pages":                     keysPages,
		"keys/prefix":                    keysOfPrefix,
		"keys/deletedTogether":           keysDeletedTogether,
		"tokens/put, renew, delete":      tokens,
		"tokens/renewed":                 tokensRenewed,
		"tokens/renewed while deleted":   tokensRenewedWhileDeleted,
		"tokens/of similar keys":         tokensSimilarKeys,
		"limits":                         limits,
		"traits/consistent":              testTraitsAreConsistent,
		"traits/shared":                  testSharedData,
		"close":                          closed,
	})
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, open)
		})
	}
}

// t0 is when every test begins.
var t0 = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// clock is a fake clock that advances only when step is called.
type clock struct {
	mu  sync.Mutex
	now time.Time
}

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) step(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}
