//go:build ignore

// This program subscribes to new messages. The library reconnects automatically.
package main

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"
)

func main() {
	c := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6969"})
	for m := range c.Subscribe(context.Background(), "hello").Channel() {
		fmt.Println(m.Channel, m.Payload)
	}
}
