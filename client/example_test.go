package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"gopush/client"
)

// This example prints new messages until the user presses Ctrl-C.
func ExampleSubscribe() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	cfg := client.Config{Addr: "127.0.0.1:6969", Key: "alice"}
	err := client.Subscribe(ctx, cfg, func(m client.Message) error {
		fmt.Println(m.ID, string(m.Payload))
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

// This example resumes where its previous run ended. It saves the ID of each message after handling
// it. If the program stops before the ID is saved, that message is delivered again.
func ExampleSubscribe_resume() {
	const position = "alice.position"
	after, err := os.ReadFile(position)
	if errors.Is(err, os.ErrNotExist) {
		after = []byte("0") // start with the oldest stored message
	}
	cfg := client.Config{
		Addr:  "wss://push.example.com",
		Key:   "alice",
		Token: os.Getenv("ALICE_TOKEN"),
		After: string(after),
		OnGap: func(g client.Gap) { log.Printf("messages between %s and %s are gone", g.After, g.From) },
		OnDisconnect: func(err error, pause time.Duration) {
			log.Printf("%v; reconnecting in %v", err, pause)
		},
	}
	err = client.Subscribe(context.Background(), cfg, func(m client.Message) error {
		fmt.Println(string(m.Payload))
		return os.WriteFile(position, []byte(m.ID), 0o600)
	})
	if errors.Is(err, client.ErrToken) {
		log.Fatal("ask the backend for a new token")
	}
	log.Fatal(err)
}

// This example pushes a message that is stored for an hour for clients that are offline.
func ExamplePublisher_Push() {
	backend, err := client.NewPublisher(client.PublisherConfig{APIKey: os.Getenv("API_KEY")})
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	receipt, err := backend.Push(ctx, "alice", []byte(`{"text":"hi"}`), client.Expire(time.Hour))
	if serverErr, ok := errors.AsType[*client.Error](err); ok && !serverErr.Unknown() {
		log.Fatalf("not pushed: %v", serverErr)
	} else if err != nil {
		log.Fatalf("perhaps pushed: %v", err)
	}
	fmt.Println(receipt.ID, receipt.Stored, receipt.Subscribers)
}

// This example pushes to several keys in one call.
func ExamplePublisher_PushAll() {
	backend, err := client.NewPublisher(client.PublisherConfig{})
	if err != nil {
		log.Fatal(err)
	}
	results, err := backend.PushAll(context.Background(), []client.Push{
		{Key: "alice", Payload: []byte("lunch?"), Expire: 2 * time.Hour},
		{Key: "bob", Payload: []byte("typing"), Expire: client.LiveOnly},
	})
	if err != nil {
		log.Fatal(err)
	}
	for _, r := range results {
		fmt.Println(r.Key, r.ID, r.Err)
	}
}
