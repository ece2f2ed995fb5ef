package client_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"os/signal"
	"time"

	"gopush/client"
	"gopush/gopushtest"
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

// startNode starts a node for an example. A real backend calls client.NewPublisher instead.
func startNode(settings ...string) *gopushtest.Node {
	return must(gopushtest.Open(io.Discard, append(settings, `store = "memory"`)...))
}

// must keeps the examples and the tests short.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// This example pushes a message that is stored for an hour for clients that are offline. The
// idempotency key makes the push safe to repeat.
func ExamplePublisher_Push() {
	node, ctx := startNode(), context.Background()
	defer node.Close()
	for range 2 {
		receipt, err := node.Backend.Push(ctx, "alice", []byte(`{"text":"hi"}`), client.Expire(time.Hour), client.IdempotencyKey("order-7"))
		if serverErr, ok := errors.AsType[*client.Error](err); ok && !serverErr.Unknown() {
			log.Fatalf("not pushed: %v", serverErr)
		} else if err != nil {
			log.Fatalf("perhaps pushed: %v", err)
		}
		fmt.Println("duplicate:", receipt.Duplicate)
	}
	// Output:
	// duplicate: false
	// duplicate: true
}

// This example pushes to several keys in one call.
func ExamplePublisher_PushAll() {
	node := startNode("max_message_bytes = 10")
	defer node.Close()
	results, err := node.Backend.PushAll(context.Background(), []client.Push{
		{Key: "alice", Payload: []byte("typing"), Expire: client.LiveOnly},
		{Key: "bob", Payload: []byte("Shall we have lunch?")},
	})
	fmt.Println("too large:", errors.Is(err, client.ErrTooLarge))
	for _, result := range results {
		fmt.Println(result.Key, "pushed:", result.Err == nil)
	}
	// Output:
	// too large: true
	// alice pushed: true
	// bob pushed: false
}

func ExamplePublisher_Messages() {
	node, ctx := startNode(), context.Background()
	defer node.Close()
	must(node.Backend.PushJSON(ctx, "prices", 17, client.Tags(map[string]string{"item": "tea"})))
	for m, err := range node.Backend.Messages(ctx, "prices", client.Range{}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(m.Tags["item"], string(m.Payload()))
	}
	// Output: tea 17
}

// This example subscribes with tokens that the backend signs whenever one is needed.
func ExamplePublisher_SignToken() {
	node := startNode(`auth = "token"`, `personal_key_prefix = "inbox:#"`)
	defer node.Close()
	ctx, stop := context.WithCancel(context.Background())
	must(node.Backend.PushJSON(ctx, "inbox:#42", "Welcome"))
	cfg := client.Config{
		Addr: node.PublicAddr, Key: "inbox:#42", After: "0",
		GetToken: func(context.Context) (string, error) { return node.Backend.SignToken("42") },
	}
	fmt.Println(client.Subscribe(ctx, cfg, func(m client.Message) error {
		fmt.Println(string(m.Payload))
		stop()
		return nil
	}))
	// Output:
	// Welcome
	// context canceled
}

func ExamplePublisher_CreateStream() {
	node, ctx := startNode(), context.Background()
	defer node.Close()
	stream := must(node.Backend.CreateStream(ctx, "answer:1", client.StreamConfig{}))
	for _, word := range []string{"It", " is", " 42."} {
		must(io.WriteString(stream, word))
	}
	if err := stream.Close(); err != nil {
		log.Fatal(err)
	}
	for data, err := range node.Backend.ReadStream(ctx, "answer:1") {
		fmt.Printf("%s", must(data, err))
	}
	// Output: It is 42.
}

func ExampleInbox() {
	node, ctx := startNode(), context.Background()
	defer node.Close()
	must(node.Backend.PushJSON(ctx, "inbox:#42", "1 like", client.Replace("post:7")))
	likes := must(node.Backend.PushJSON(ctx, "inbox:#42", "2 likes", client.Replace("post:7")))
	inbox := node.Backend.Inbox("inbox:#42", "42")
	fmt.Println(must(inbox.State(ctx)).Unread)
	fmt.Println(must(inbox.Mark(ctx, client.AsRead, likes.ID)).Unread)
	// Output:
	// 1
	// 0
}

func ExampleSchedule() {
	node, ctx := startNode(), context.Background()
	defer node.Close()
	must(node.Backend.PushJSON(ctx, "inbox:#42", "Your cart is waiting", client.Delay(time.Hour), client.Schedule("cart")))
	fmt.Println(node.Backend.CancelScheduled(ctx, "inbox:#42", "cart"))
	// Output: true <nil>
}

func ExampleWebhook() {
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte("a secret of at least 24 bytes"))
	missed := make(chan string, 10)
	app := httptest.NewServer(must(client.Webhook(secret, func(_ context.Context, event client.Event) error {
		if e, ok := event.(*client.UnacknowledgedEvent); ok {
			missed <- fmt.Sprintf("%s has missed %s", e.Key, e.Payload)
		}
		return nil
	})))
	defer app.Close()
	node := startNode(fmt.Sprintf("webhook = {url = %q, secret = %q}", app.URL, secret))
	defer node.Close()
	must(node.Backend.PushJSON(context.Background(), "inbox:#42", "Hello", client.WakeAfter(time.Second)))
	fmt.Println(<-missed)
	// Output: inbox:#42 has missed "Hello"
}

func ExampleHooks() {
	hooks := &client.Hooks{
		Secret: "the secret of the hooks",
		Subscribe: func(_ context.Context, r *client.HookRequest) (client.SubscribeResult, error) {
			fmt.Println("user", r.User, "asks for", r.Key)
			return client.SubscribeResult{}, &client.Refusal{Message: "not a member"}
		},
	}
	app := httptest.NewServer(hooks)
	defer app.Close()
	node := startNode(fmt.Sprintf(`hooks = {subscribe = "%s/subscribe", secret = %q, timeout = "1m"}`, app.URL, hooks.Secret),
		`namespace = [{prefix = "room:", subscribe = "backend"}]`)
	defer node.Close()
	cfg := client.Config{Addr: node.PublicAddr, Key: "room:1", Token: must(node.Backend.SignToken("42"))}
	err := client.Subscribe(context.Background(), cfg, func(client.Message) error { return nil })
	fmt.Println("refused:", errors.Is(err, client.ErrToken))
	// Output:
	// user 42 asks for room:1
	// refused: true
}
