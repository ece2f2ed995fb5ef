package gateway

import (
	"fmt"
	"testing"
)

// BenchmarkFind measures a search among 20,000 and 100,000 connections, on one event loop without
// sockets.
func BenchmarkFind(b *testing.B) {
	for _, n := range []int{20_000, 100_000} {
		s := newManyConns(b, n, func(i int) string { return fmt.Sprintf("user%07d", i) })
		for name, search := range map[string]Search{"slowest first": {Limit: 101}, "newest first": {Limit: 101, Newest: true}, "by key": {Limit: 101, Key: "user0000007"}} {
			b.Run(fmt.Sprintf("%d/%s", n, name), func(b *testing.B) {
				for b.Loop() {
					if found, err := s.loop.g.Find(b.Context(), search); err != nil || len(found) == 0 {
						b.Fatal(len(found), err)
					}
				}
			})
		}
	}
}
