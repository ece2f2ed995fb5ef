package redis

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
)

// blockedClients returns the number of blocked clients that the node reports in INFO.
func blockedClients(t *testing.T, c *redis.Client) (n int) {
	t.Helper()
	info, err := c.Info(t.Context(), "clients").Result()
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(info, "blocked_clients:")
	if _, err := fmt.Sscan(rest, &n); err != nil {
		t.Fatalf("INFO clients: %q", info)
	}
	return n
}

// expectArrival makes the reader block on the given streams. As soon as the node counts the reader
// as blocked, the pusher adds a message to the stream in the last argument. The reader must receive
// that message.
func expectArrival(t *testing.T, reader, pusher *redis.Client, streams []string, to string) {
	t.Helper()
	args := streams
	for range streams {
		args = append(args, "$")
	}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitTimeout)
	defer cancel()
	type result struct {
		found []redis.XStream
		err   error
	}
	done := make(chan result, 1)
	go func() {
		found, err := reader.XRead(ctx, &redis.XReadArgs{Streams: args, Block: testkit.WaitTimeout / 2}).Result()
		done <- result{found, err}
	}()
	for blockedClients(t, pusher)+blockedClients(t, reader) == 0 {
		if ctx.Err() != nil {
			t.Fatal("no client is ever blocked")
		}
	}
	id, err := pusher.XAdd(ctx, &redis.XAddArgs{Stream: to, Values: []string{"msg", "new"}}).Result()
	if err != nil {
		t.Fatal(err)
	}
	r := <-done
	if r.err != nil || len(r.found) != 1 || r.found[0].Stream != to || len(r.found[0].Messages) != 1 || r.found[0].Messages[0].ID != id {
		t.Fatalf("of %d streams, %s was pushed to just after the client was blocked: it got %v, %v, want %s", len(streams), to, r.found, r.err, id)
	}
}

// A message that is pushed just after a client blocks reaches that client. This holds for any
// number of streams, even if the node has never seen them.
func TestBlockedReadGetsTheFirstPush(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"pebble", "redis", "postgres"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			// A busy machine may need a long time for 3,000 streams.
			flags := []string{"--max-arguments", "16384", "--store-timeout", testkit.WaitTimeout.String()}
			n := testkit.StartNode(t, append(flags, testkit.StoreFlags(t, store)...)...)
			reader, pusher := testkit.NewBlockingClient(t, n), testkit.NewBlockingClient(t, n)
			for round := range 5 {
				for _, count := range []int{3, 3000} {
					var streams []string
					for i := range count {
						streams = append(streams, fmt.Sprintf("%s-%d-%d-%d", store, round, count, i))
					}
					expectArrival(t, reader, pusher, streams, streams[(round*211+1)%count])
				}
			}
		})
	}
}

// In a cluster, a blocked read also gets the first push, whichever node owns the stream and
// whichever node receives the push.
func TestClusterBlockedReadGetsTheFirstPush(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{})
	var clients []*redis.Client
	for _, m := range c.Members {
		clients = append(clients, testkit.NewBlockingClient(t, m.Node))
	}
	began := time.Now()
	for round := 0; round < 27 && time.Since(began) < testkit.WaitTimeout; round++ {
		var streams []string
		for _, m := range c.Members {
			streams = append(streams, c.KeysOf(m, round+1)[round])
		}
		expectArrival(t, clients[round%3], clients[round/3%3], streams, streams[round/9%3])
	}
}
