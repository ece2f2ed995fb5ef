package redis

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"gopush/internal/testkit"
	"gopush/internal/testkit/redistest"
)

// For random command sequences, a node replies like a real redis-server, except for the differences
// that redistest lists. Use -rapid.checks N to run more sequences.
func TestRepliesMatchRedis(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"memory", "pebble", "redis", "postgres"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			flags := testkit.StoreFlags(t, store)
			redis, tested, runs := redistest.Start(t), testkit.StartNode(t, flags...).Admin[0], 0
			for _, part := range redistest.Parts {
				if store == "postgres" && part.Name != "groups" {
					// The other parts are slow on PostgreSQL, and package storetest covers the
					// store methods that they call.
					continue
				}
				t.Run(part.Name, func(t *testing.T) {
					scripts := redistest.Draw(part.Commands)
					rapid.Check(t, func(t *rapid.T) {
						runs++
						if err := redistest.Compare(tested, redis, fmt.Sprint("r", runs), scripts.Draw(t, "script")); err != nil {
							t.Fatal(err)
						}
					})
				})
			}
		})
	}
}
