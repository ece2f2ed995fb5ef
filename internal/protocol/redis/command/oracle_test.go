package command_test

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"gopush/internal/testkit/redistest"
	"gopush/internal/testkit/testenv"
)

// Random sequences of commands must get the same replies as from a real redis-server, except for
// the differences that package redistest lists. This test uses a stand-in for the gateway and is
// fast; end-to-end tests do the same with the built binary. Use -rapid.checks N to run more
// sequences.
func TestRandomScriptsMatchRedis(t *testing.T) {
	t.Parallel()
	compare := compareWithRedis(t)
	for _, part := range redistest.Parts {
		t.Run(part.Name, func(t *testing.T) { rapid.Check(t, compare(part.Commands)) })
	}
}

// Scripts must avoid a known difference: when a group is destroyed, Redis wakes its blocked
// readers, but gopush keeps them waiting.
func TestScriptsDoNotDestroyGroupsWithBlockedReaders(t *testing.T) {
	t.Parallel()
	s, err := redistest.ParseScript(`
		XGROUP CREATE /k g $ MKSTREAM
		XREADGROUP GROUP g c BLOCK 0 STREAMS /k >
		1> XGROUP DESTROY /k g
		1> DEL /k
		1> XADD /k * a b
		XGROUP DESTROY /k g
	`)
	if err != nil {
		t.Fatal(err)
	}
	if err := redistest.Compare(serveGateway(t), redistest.Start(t), "r", s); err != nil {
		t.Fatal(err)
	}
}

// FuzzReplies compares replies with those of a redis-server, using coverage-guided scripts.
func FuzzReplies(f *testing.F) {
	for seed := range testenv.Seeds(8) {
		// The library rapid silently skips an input that ends before its script is complete.
		bytes := make([]byte, 16<<10)
		random := rand.NewChaCha8([32]byte{byte(seed)})
		random.Read(bytes)
		f.Add(bytes)
	}
	all := redistest.Parts[len(redistest.Parts)-1]
	f.Fuzz(rapid.MakeFuzz(compareWithRedis(f)(all.Commands)))
}

// compareWithRedis returns a function that turns command templates into a property for the testing
// library rapid. The property checks that the test gateway replies as a redis-server does.
func compareWithRedis(t testing.TB) func(commands []string) func(*rapid.T) {
	tested, redis := serveGateway(t), redistest.Start(t)
	var runs atomic.Int64
	return func(commands []string) func(*rapid.T) {
		scripts := redistest.Draw(commands)
		return func(t *rapid.T) {
			if err := redistest.Compare(tested, redis, fmt.Sprint("r", runs.Add(1)), scripts.Draw(t, "script")); err != nil {
				t.Fatal(err)
			}
		}
	}
}
