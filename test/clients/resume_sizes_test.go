package clients

import (
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// A read of the store times out if it needs too many round trips or too many bytes, and the client
// then never gets past it. The test counts both, so that a busy machine does not matter.
func TestCatchUpFromADistantStoreEndsWithAnySizes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	short, large := slices.Repeat([]int{100}, 600), slices.Repeat([]int{300_000}, 20)
	patterns := map[string][]int{
		"one-large":        slices.Concat(short, large[:1]),
		"large":            large,
		"short-then-large": slices.Concat(short[:100], large),
		"large-then-short": slices.Concat(large, short),
		"alternating":      slices.Repeat([]int{100, 70_000}, 10),
	}
	for kind, start := range map[string]func(*testing.T) (*testkit.FaultProxy, []string){
		"redis": func(t *testing.T) (*testkit.FaultProxy, []string) {
			link := testkit.NewFaultProxy(t, server.StartRedis(t).Addr)
			return link, []string{"--store", "redis", "--redis.address", link.Addr()}
		},
		"postgres": func(t *testing.T) (*testkit.FaultProxy, []string) {
			db := server.SharedPostgres(t)
			link := testkit.NewFaultProxy(t, db.Address())
			return link, testkit.PostgresFlags(db.Via(link.Addr()))
		},
	} {
		for key, sizes := range patterns {
			t.Run(kind+"/"+key, func(t *testing.T) {
				t.Parallel()
				link, flags := start(t)
				n := testkit.StartNode(t, flags...)
				var total int64
				for _, size := range sizes {
					n.Push(key, strings.Repeat("x", size), "")
					total += int64(size)
				}
				link.SetDelay(20 * time.Millisecond)
				link.SetBandwidth(100_000_000)
				link.CountRequests(key)

				// The second client finds the channel, and whatever the first read has left behind.
				for _, channel := range []string{"cold", "warm"} {
					link.BytesOut.Store(0)
					link.CountedRequests.Store(0)
					s := testkit.OpenStream(t, n.Public[0], "/v1/sub/"+key+"?after=0")
					for i, size := range sizes {
						if m := s.Next(); len(m.Msg) != size+len(`""`) {
							t.Fatalf("%s: message %d has %d bytes, want %d", channel, i, len(m.Msg), size)
						}
					}

					bytes, requests, pages := link.BytesOut.Load(), link.CountedRequests.Load(), total/(64<<10)
					t.Logf("%s: %d requests and %d bytes for %d bytes of messages", channel, requests, bytes, total)
					if bytes > total+1<<20 || requests > 8*pages+10 {
						t.Errorf("%s: want little more than the messages, and a few requests for each of %d pages", channel, pages)
					}
				}
			})
		}
	}
}
