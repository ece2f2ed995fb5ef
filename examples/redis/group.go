//go:build ignore

// This program receives every stored message with a consumer group, even after it was offline.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	ctx := context.Background()
	c := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6969"})
	for {
		log.Print(consume(ctx, c))
		time.Sleep(time.Second)
	}
}

// consume handles messages until a command fails.
func consume(ctx context.Context, c *redis.Client) error {
	err := c.XGroupCreateMkStream(ctx, "hello", "my-phone", "0").Err()
	if redis.HasErrorPrefix(err, "BUSYGROUP") { // The group exists.
		err = nil
	}
	for err == nil {
		err = handlePending(ctx, c)
	}
	return err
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
		for _, value := range m.Values { // A deleted message has no fields.
			fmt.Println(value)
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
		Block:    30 * time.Second, // The library gives up 10 seconds later.
	}).Result()
}
