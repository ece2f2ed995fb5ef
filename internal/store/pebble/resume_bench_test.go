package pebble_test

import (
	"context"
	"testing"

	"gopush/internal/channel"
)

// BenchmarkResume resumes 15,000 clients, each with its own key of 10 messages.
func BenchmarkResume(b *testing.B) {
	const clients, messages = 15_000, 10
	s := openFilled(b, b.TempDir(), messages, clients)
	defer s.Close()
	h, err := channel.Open(context.Background(), channel.Config{Store: s, Node: "n"})
	if err != nil {
		b.Fatal(err)
	}
	last := make([]int64, clients)
	for i := range last {
		info, err := s.Info(context.Background(), keyName(i))
		if err != nil {
			b.Fatal(err)
		}
		last[i] = info.Last
	}
	for _, c := range []struct {
		name   string
		key    func(i int) int
		behind int64 // distance of the client's last ID from the key's last ID
		want   int
	}{
		{"10 missed", func(i int) int { return i % clients }, messages * 4, messages},
		{"10 missed of one key", func(int) int { return 0 }, messages * 4, messages},
		{"nothing missed", func(i int) int { return i % clients }, 0, 0},
		{"key unknown", func(i int) int { return clients + i%clients }, 0, 0},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				key, id := c.key(i), int64(1)
				if key < clients {
					id = last[key] - c.behind
				}
				p, err := h.Resume(context.Background(), keyName(key), id)
				if err != nil || len(p.Messages) != c.want || !p.Last {
					b.Fatalf("Resume = %d messages, last %v, %v; want %d", len(p.Messages), p.Last, err, c.want)
				}
			}
		})
	}
}
