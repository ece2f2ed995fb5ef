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
	c := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6969", MaxRetries: -1})
	c.XGroupCreateMkStream(ctx, "hello", "my-phone", "0") // BUSYGROUP: it exists
	from := "0"
	for {
		read := &redis.XReadGroupArgs{Group: "my-phone", Consumer: "app", Streams: []string{"hello", from}, Block: 30 * time.Second}
		streams, err := c.XReadGroup(ctx, read).Result()
		if err != nil && err != redis.Nil { // Nil: no message
			fmt.Println(err)
			time.Sleep(time.Second)
			from = "0"
		}
		for _, s := range streams {
			if len(s.Messages) == 0 {
				from = ">"
			}
			for _, m := range s.Messages {
				fmt.Println(m.Values["msg"])
				c.XAck(ctx, "hello", "my-phone", m.ID)
			}
		}
	}
}
