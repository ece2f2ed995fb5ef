package storetest

import (
	"maps"
	"sync"
	"testing"
	"time"

	"gopush/internal/store"
)

// Store is the interface that a store must implement to be tested.
type Store = store.Backend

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

// Run tests that the stores that open returns keep the contract of store.Backend, and of
// store.Shared if they are shared.
func Run(t *testing.T, open Open) {
	tests := groupTests()
	maps.Copy(tests, duplicateTests())
	maps.Copy(tests, epochTests())
	maps.Copy(tests, inboxTests())
	maps.Copy(tests, itemTests())
	maps.Copy(tests, metaTests())
	maps.Copy(tests, sparingTests())
	maps.Copy(tests, streamTests())
	maps.Copy(tests, versionTests())
	maps.Copy(tests, map[string]func(*testing.T, Open){
		"append/one by one":             testAppendOneByOne,
		"append/order":                  testAppendChecksOrder,
		"append/many keys":              testAppendManyKeys,
		"append/one bad key of many":    testAppendRefusesOnlyBadKey,
		"append/one key many times":     testAppendManyToOneKey,
		"append/big":                    testAppendLargePayloads,
		"append/after cancel":           testAppendAfterCancel,
		"append/concurrently":           testAppendConcurrently,
		"append/racing for one key":     testAppendCompetingWriters,
		"range/bounds":                  testRangeBounds,
		"range/limits":                  testRangeLimits,
		"info/unexpired":                testUnexpiredInfo,
		"info/unexpired in a full key":  testUnexpiredInfoOfFullKey,
		"range/expired":                 testRangeSkipsExpired,
		"range/caller owns the result":  testRangeCallerOwnsResult,
		"range/similar keys":            testRangeSimilarKeys,
		"backlog/messages":              testBacklogMessages,
		"backlog/strict limits":         testBacklogLimits,
		"backlog/expired and deleted":   testBacklogSkipsRemoved,
		"backlog/many keys":             testBacklogManyKeys,
		"info/record":                   testInfoRecord,
		"info/since":                    testInfoSince,
		"info/kept for 30 days":         testInfoKeptFor30Days,
		"info/old IDs":                  testInfoOfOldIDs,
		"delete/some":                   testDeleteMessages,
		"delete/all":                    testDeleteWholeKey,
		"trim":                          testTrim,
		"trim/with an append":           testTrimWithAppend,
		"trim/with appends at once":     testTrimWithEachEntry,
		"exists":                        testExists,
		"cap/keeps the newest":          testCapKeepsNewest,
		"cap/drops expired first":       testCapDropsExpiredFirst,
		"cap/more at once than the cap": testCapWithinOneCall,
		"cap/expiry in any order":       testCapMixedExpiry,
		"cap/changed":                   testCapChanged,
		"cap/of an entry":               testCapOfEntry,
		"cap/of an entry, with groups":  testCapOfEntryWithGroups,
		"keys/pages":                    testKeysPages,
		"keys/prefix":                   testKeysPrefix,
		"keys/delete many":              testDeleteKeys,
		"tokens/put, renew, delete":     testTokens,
		"tokens/renewed":                testRenewToken,
		"tokens/renewed while deleted":  testRenewTokenWhileDeleted,
		"tokens/of similar keys":        testTokensSimilarKeys,
		"limits":                        testIDLimits,
		"traits/consistent":             testTraitsAreConsistent,
		"traits/shared":                 testSharedData,
		"close":                         testClose,
	})
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, open)
		})
	}
}

// startTime is when every test begins.
var startTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// fakeClock is a clock that stands still until a test calls its advance method.
type fakeClock struct {
	mu  sync.Mutex
	now time.Time
}

func (c *fakeClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *fakeClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}
