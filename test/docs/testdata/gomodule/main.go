// Command gomodule subscribes to a key and pushes a message to it, as a program of its own that uses the Go package.
// Its arguments are a public and an admin address of a node.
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

	subscription := client.Config{Addr: os.Args[1], Key: "alice", After: "0"} // 0: begin with the stored messages
	err = client.Subscribe(ctx, subscription, func(m client.Message) error {
		fmt.Println(m.ID == receipt.ID, string(m.Payload))
		return errDone
	})
	if !errors.Is(err, errDone) {
		log.Fatal(err)
	}
}
