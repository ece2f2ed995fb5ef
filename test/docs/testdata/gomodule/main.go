// Command gomodule is a standalone program that uses the package gopush/client. It subscribes to a
// key and pushes a message to that key. Its arguments are a public and an admin address of a node.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"gopush/client"
)

var errDone = errors.New("done")

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()

	backend, err := client.NewPublisher(client.PublisherConfig{Addr: "http://" + os.Args[2]})
	if err != nil {
		log.Fatal(err)
	}
	receipt, err := backend.Push(ctx, "alice", []byte("hello"))
	if err != nil {
		log.Fatal(err)
	}

	// The ID "0" makes the subscription begin with the stored messages.
	subscription := client.Config{Addr: os.Args[1], Key: "alice", After: "0"}
	err = client.Subscribe(ctx, subscription, func(m client.Message) error {
		fmt.Println(m.ID == receipt.ID, string(m.Payload))
		return errDone
	})
	if !errors.Is(err, errDone) {
		log.Fatal(err)
	}
}
