package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"gopush/client"
)

// pushInGo makes the calls of l. push.mjs and push.py do the same in their languages.
func (l load) pushInGo(ctx context.Context) (steps []step, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// The callers check ctx themselves, so that no library pays for watching it.
	push, err := l.connect(context.WithoutCancel(ctx))
	if err != nil {
		return nil, err
	}

	var calls atomic.Int64
	for _, callers := range l.Callers {
		before, start := calls.Load(), time.Now()
		var running sync.WaitGroup
		for range callers {
			running.Go(func() {
				for time.Since(start).Seconds() < l.Seconds && ctx.Err() == nil {
					if err := push(l.keyOf(int(calls.Add(1) - 1))); err != nil {
						fail(err)
					}
				}
			})
		}
		running.Wait()
		steps = append(steps, step{Calls: int(calls.Load() - before), Seconds: time.Since(start).Seconds()})
	}
	return steps, context.Cause(ctx)
}

// connect returns the ordinary call of l.Client.
func (l load) connect(ctx context.Context) (push func(key string) error, err error) {
	text := `"` + strings.Repeat("x", 126) + `"`
	payload := []byte(text)
	switch l.Client {
	case "gopush", "gopush-unshared":
		p, err := client.NewPublisher(client.PublisherConfig{Addr: "http://" + l.Address, Share: new(l.Client == "gopush")})
		return func(key string) error {
			_, err := p.Push(ctx, key, payload)
			return err
		}, err
	case "go-redis":
		c := redis.NewClient(&redis.Options{Addr: l.Address, PoolTimeout: time.Minute})
		return func(key string) error {
			return c.XAdd(ctx, &redis.XAddArgs{Stream: key, Values: []any{"m", payload}}).Err()
		}, nil
	case "rueidis":
		c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{l.Address}, DisableCache: true})
		return func(key string) error {
			return c.Do(ctx, c.B().Xadd().Key(key).Id("*").FieldValue().FieldValue("m", text).Build()).Error()
		}, err
	}
	return nil, fmt.Errorf("the client is %q, want gopush, gopush-unshared, go-redis or rueidis", l.Client)
}
