// This app keeps the defaults of the Go SDK. Its argument is an appSetup.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"gopush/client"
)

func main() {
	var setup struct{ Action, URL, Key, Token, After, APIKey string }
	if err := json.Unmarshal([]byte(os.Args[1]), &setup); err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()

	if setup.Action == "render" {
		backend, err := client.NewPublisher(client.PublisherConfig{Addr: setup.URL, APIKey: setup.APIKey})
		if err != nil {
			log.Fatal(err)
		}
		for range 20 {
			backend.Position(ctx, setup.Key)
		}
		fmt.Println("got last")
		return
	}

	cfg := client.Config{Addr: strings.Replace(setup.URL, "http", "ws", 1), Key: setup.Key, Token: setup.Token, After: setup.After}
	switch setup.Action {
	case "follow many keys":
		followManyKeys(ctx, cfg)
		return
	case "report the start":
		cfg.OnConnect = func(string) { fmt.Println("got started") }
	case "acknowledge":
		cfg.Device = "phone"
	case "fail to get a token":
		cfg.Token = ""
		cfg.GetToken = func(context.Context) (string, error) { return "", errors.New("the backend is down") }
	}
	err := client.Subscribe(ctx, cfg, func(m client.Message) error {
		fmt.Println("got", string(m.Payload))
		return nil
	})
	fmt.Println("Subscribe returns:", err)
}

// followManyKeys returns when each of 20 subscriptions has failed twice.
func followManyKeys(ctx context.Context, cfg client.Config) {
	var wg sync.WaitGroup
	for i := range 20 {
		ctx, cancel := context.WithCancel(ctx)
		cfg := cfg
		cfg.Key += fmt.Sprint(i)
		cfg.Backoff = func(attempt int) time.Duration {
			if attempt > 0 {
				cancel()
			}
			return 0
		}
		wg.Go(func() {
			defer cancel()
			client.Subscribe(ctx, cfg, func(client.Message) error { return nil })
		})
	}
	wg.Wait()
	fmt.Println("got last")
}
