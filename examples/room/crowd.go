package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"gopush/client"
)

// startCrowd simulates viewers until ctx ends. Each has a connection that follows the price.
// Together they write 20 comments a second, and bid once a second.
func startCrowd(ctx context.Context, a *auction, nodeAddr string, size int) {
	randomGuest := func() string { return fmt.Sprint("Guest ", 1+rand.N(size)) }
	viewer := client.Config{
		Addr: nodeAddr, Key: "price:1",
		// Without these, each viewer would write to the log when the node is killed.
		OnDisconnect: func(error, time.Duration) {},
		OnGap:        func(client.Gap) {},
	}
	for range size {
		go client.Subscribe(ctx, viewer, func(client.Message) error { return nil })
	}

	go repeat(ctx, time.Second, func(context.Context) error {
		// A guest ignores a refusal.
		a.db.addBid(randomGuest(), a.db.highestBid().Amount+1+rand.N(5))
		return nil
	})

	// The Go SDK cannot publish as a client, so this does what the node does for a page.
	go repeat(ctx, time.Second/20, func(ctx context.Context) error {
		data := fmt.Appendf(nil, `{"nonce":"%x","text":%q}`, rand.Uint64(), randomRemark())
		request := &client.HookRequest{User: randomGuest(), Key: "comments:1", Data: data}
		result, err := a.moderate(ctx, request)
		if err != nil {
			return err
		}
		_, err = a.gopush.PushJSON(ctx, request.Key, result.Data)
		return err
	})
}

func randomRemark() string {
	remarks := []string{
		"What a beauty!", "Does it ship abroad?", "Is the tripod included?", "Too rich for me.",
		"My grandfather had one of these.", "Can you show the lens?", "Go on, one more!",
		"Watching from the train.", "That is still a bargain.", "Any dents in the tube?",
		"Good luck, everybody.", "Can it show Saturn's rings?", "I was so close.", "Who made it?",
	}
	return remarks[rand.N(len(remarks))]
}
