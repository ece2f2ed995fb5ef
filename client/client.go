// Package client subscribes to keys of a gopush server and pushes messages to them. A key is a
// name, such as a user or a chat room. Other systems call it a channel or topic.
//
//	err := client.Subscribe(ctx, client.Config{Addr: "127.0.0.1:6969", Key: "alice"},
//		func(m client.Message) error {
//			fmt.Println(m.ID, string(m.Payload))
//			return nil
//		})
//
//	backend, err := client.NewPublisher(client.PublisherConfig{Addr: "http://127.0.0.1:6970"})
//	receipt, err := backend.Push(ctx, "alice", []byte(`{"text":"hi"}`), client.Expire(time.Hour))
//
// The module is called gopush, so go get cannot fetch it. Add it from any git host with
//
//	go mod edit -require=gopush@v0.0.0 -replace=gopush=HOST/PATH@main
//	go mod tidy
//
// For a clone on your machine, write its folder instead of HOST/PATH@main.
//
// # Backends
//
// A [Publisher] has a method for every route that is meant for backends. It also signs tokens
// ([Publisher.SignToken]) and writes streams ([Publisher.CreateStream]). [Webhook] and [Hooks] handle
// the requests that a server sends to a backend. The package gopushtest runs a server inside a test.
//
// Methods that list something return an iterator, which fetches each page when the loop reaches it.
// If a request fails, its error is the last element. A server's refusal is an [*Error], and errors.Is
// compares it with errors such as [ErrAPIKey].
//
// # What Subscribe promises
//
// The callback receives the messages of a key in order, each once, and no stored message is
// skipped. After a lost connection, Subscribe reconnects and continues after the last message that
// the callback has handled. If messages have expired in the meantime, it calls Config.OnGap, or
// else logs the gap. Unstored messages (LiveOnly) reach only the clients that are connected when
// they are pushed.
//
//	dial -> subscribe after the last ID -> messages -> callback -> next last ID
//	  ^                                       |
//	  +---- wait, longer each time <---- connection lost
//	        or as the server asks
//
// Without Config.After, a subscription begins at the server's current time. Subscribe asks for the
// time once, before the first connection, so it also receives messages that are pushed while it is
// still trying to connect.
//
// With Config.Device, the server keeps the position instead, so a program that restarts gets what it
// has missed without saving anything. After a crash, the messages of the last moments may be
// delivered again. MarkRead and ReadMarker keep a user's unread count, and Publisher.Receipts tells
// a backend what has arrived.
//
// # What a push promises
//
// If Receipt.Stored is true, the message survives a crash of the server. Push gives each stored
// message an idempotency key, by which the server recognizes a repeated push. So Push can safely
// retry when a connection breaks, a response is lost, or the server cannot store the message now:
// the message is stored once. Push retries until ctx ends or PublisherConfig.RetryFor has passed.
// After an error, the message may have been stored, unless the error is an *Error whose Unknown
// method returns false. To be certain, push the message again with the same idempotency key.
//
// Push sends an unstored message only once.
package client
