//go:build ignore

// This program pushes a stored and an unstored message.
package main

import (
	"context"

	"github.com/redis/go-redis/v9"
)

func main() {
	ctx := context.Background()
	c := redis.NewClient(&redis.Options{Addr: "127.0.0.1:6970"})
	if err := c.XAdd(ctx, &redis.XAddArgs{Stream: "hello", Values: []string{"msg", "stored"}}).Err(); err != nil {
		panic(err)
	}
	if err := c.Publish(ctx, "hello", "live").Err(); err != nil {
		panic(err)
	}
}
