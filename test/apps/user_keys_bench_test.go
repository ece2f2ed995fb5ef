package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// BenchmarkKeyIndex reports the median time of pushes, as a multiple of that of version 0.6.0, which
// has no index. The two nodes take turns, so that other work on the machine slows them down equally.
func BenchmarkKeyIndex(b *testing.B) {
	for name, newStore := range map[string]func(b *testing.B) []string{
		"pebble":   func(*testing.B) []string { return nil },
		"postgres": func(b *testing.B) []string { return testkit.PostgresFlags(server.SharedPostgres(b)) },
		"redis": func(b *testing.B) []string {
			return []string{"--store", "redis", "--redis.address", server.StartRedis(b).Addr}
		},
	} {
		b.Run(name, func(b *testing.B) {
			start := func(binary string) benchNode {
				return startBenchNode(b, binary, deviceFlags(append(newStore(b), "--namespace", `[{"prefix":"inbox:#","inbox":true}]`)...))
			}
			comparePushes(b, [2]benchNode{start(server.Release(b, "0.6.0")), start(testkit.BinaryPath())})
		})
	}
}

func comparePushes(b *testing.B, nodes [2]benchNode) {
	times := [2]map[string][]time.Duration{{}, {}}
	for round := 0; b.Loop(); round++ {
		for kind, prefix := range map[string]string{"indexed": "inbox:#", "first": fmt.Sprintf("inbox:#%d-", round), "shared": "room:"} {
			for _, keys := range []int{1, 1, 1, 1, 200} {
				load := fmt.Sprintf("%s-%d", kind, keys)
				prefix += "x"
				body := batchTo(prefix, keys)
				for _, i := range []int{round % 2, 1 - round%2} {
					began := time.Now()
					nodes[i].do("POST", "/v1/push", body, `"stored":true`)
					times[i][load] = append(times[i][load], time.Since(began))
				}
			}
		}
	}
	median := func(all []time.Duration) float64 { return slices.Sorted(slices.Values(all))[len(all)/2].Seconds() }
	for load := range times[0] {
		b.ReportMetric(median(times[1][load])/median(times[0][load]), "x/"+load)
	}
}

func batchTo(prefix string, keys int) string {
	messages := make([]string, keys)
	for i := range messages {
		messages[i] = fmt.Sprintf(`{"key":"%s%d","payload":1}`, prefix, i)
	}
	return `{"messages":[` + strings.Join(messages, ",") + "]}"
}
