//go:build ignore

// This program receives every stored message with a consumer group, even after it was offline.
package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	ctx := context.Background()
	c := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6969"})
	c.XGroupCreateMkStream(ctx, "hello", "my-phone", "0") // BUSYGROUP: it exists
	for {
		if err := handlePending(ctx, c); err != nil {
			fmt.Println(err)
			time.Sleep(time.Second)
		}
	}
}

// handlePending handles the pending messages. If there are none, it waits for new messages, which
// are pending at the next call.
func handlePending(ctx context.Context, c *redis.Client) error {
	streams, err := read(ctx, c, "0")
	if err != nil {
		return err
	}
	pending := streams[0].Messages
	for _, m := range pending {
		if m.Values != nil { // A deleted message has no fields.
			fmt.Println(m.Values["msg"])
		}
		if err := c.XAck(ctx, "hello", "my-phone", m.ID).Err(); err != nil {
			return err
		}
	}
	if len(pending) == 0 {
		_, err = read(ctx, c, ">")
	}
	if err == redis.Nil { // No message has arrived within 30 seconds.
		return nil
	}
	return err
}

func read(ctx context.Context, c *redis.Client, id string) ([]redis.XStream, error) {
	return c.XReadGroup(ctx, &redis.XReadGroupArgs{
		Group:    "my-phone",
		Consumer: "app",
		Streams:  []string{"hello", id},
		Block:    30 * time.Second,
	}).Result()
}
