// Backend is the backend of the device in Device.java. It reads the node's address and the API key
// from the variables in backend.env, which gopush init writes.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"time"

	"gopush/client"
)

const usage = `usage:
  backend token DEVICE KEY   prints a token with which the device can subscribe to the key
  backend send KEY           pushes each line of the standard input, and prints its ID
  backend status KEY ID      says whether all devices of the key have handled the message
  backend revoke DEVICE      revokes the device's tokens for all keys, and disconnects it`

// tokenLifetime is how long a device may stay offline before it needs a new token. For a longer
// time, also raise the node's setting revocations_keep.
const tokenLifetime = 30 * 24 * time.Hour

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) < 2 {
		return errors.New(usage)
	}
	node, err := client.NewPublisher(client.FromEnv())
	if err != nil {
		return err
	}

	switch command := args[0]; {
	case command == "token" && len(args) == 3:
		return printToken(ctx, node, args[1], args[2])
	case command == "send" && len(args) == 2:
		return sendLines(ctx, node, args[1])
	case command == "status" && len(args) == 3:
		return printStatus(ctx, node, args[1], args[2])
	case command == "revoke" && len(args) == 2:
		return revoke(ctx, node, args[1])
	}
	return errors.New(usage)
}

// printToken names the device as the token's user. So the device has its own receipts in a group,
// keeps them when it gets a new token, and can be locked out of all keys at once.
func printToken(ctx context.Context, node *client.Publisher, device, key string) error {
	token, err := node.CreateUserToken(ctx, key, device, tokenLifetime)
	if err != nil {
		return err
	}
	fmt.Println(token.Text)
	return nil
}

func revoke(ctx context.Context, node *client.Publisher, device string) error {
	done, err := node.RevokeUser(ctx, device)
	if err == nil && len(done.Missing) > 0 {
		return fmt.Errorf("the nodes %q did not answer; run the command again", done.Missing)
	}
	return err
}

// sendLines waits for each push before it starts the next one, which keeps the messages in order.
// If a node fails, Push tries again, and the message is still stored only once.
func sendLines(ctx context.Context, node *client.Publisher, key string) error {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		pushed, err := node.Push(ctx, key, lines.Bytes())
		if err != nil {
			return err
		}
		fmt.Println(pushed.ID)
	}
	return lines.Err()
}

// printStatus asks about one message. The key's list of receipts would not be enough, because a
// device's position also moves past messages that expired while the device was offline.
func printStatus(ctx context.Context, node *client.Publisher, key, id string) error {
	body, err := node.Get(ctx, "/v1/why?"+url.Values{"key": {key}, "id": {id}}.Encode())
	if err != nil {
		return err
	}
	defer body.Close()

	var report struct{ Receipt, Text string }
	if err := json.NewDecoder(body).Decode(&report); err != nil {
		return err
	}
	if report.Receipt == "acknowledged" {
		fmt.Println("handled:", report.Text)
	} else {
		fmt.Println("not confirmed:", report.Text)
	}
	return nil
}
