package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/centrifugal/centrifuge-go"
)

// timeout is how long anything may take on a busy machine.
const timeout = 15 * time.Second

// request is a command from a test. Its fields are documented in
// internal/testkit/centrifuge_sdk.go.
type request struct {
	Do, URL                      string
	Channel, Method, Data, Token string
	Tokens                       []string
	Since                        *position
	Limit                        int32
	Reverse                      bool
}

type position struct {
	Offset uint64 `json:"offset,omitempty,string"`
	Epoch  string `json:"epoch,omitempty"`
}

// event is what happened to the client.
type event struct {
	Event   string `json:"event"`
	Channel string `json:"channel,omitempty"`
	Code    uint32 `json:"code,omitempty"`
	Reason  string `json:"reason,omitempty"`
	Data    string `json:"data,omitempty"`
	position
	Recovered     bool    `json:"recovered,omitempty"`
	WasRecovering bool    `json:"was_recovering,omitempty"`
	Publications  []event `json:"publications,omitempty"`
}

// driver controls a Centrifuge client and prints its events.
type driver struct {
	protobuf bool
	client   *centrifuge.Client

	mu  sync.Mutex // held while something is printed
	out *json.Encoder
}

// runClient executes requests from standard input until the input ends.
func runClient(protobuf bool) error {
	d := &driver{protobuf: protobuf, out: json.NewEncoder(os.Stdout)}
	d.print(event{Event: "ready"})
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var r request
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			return err
		}
		if err := d.execute(r); err != nil {
			return fmt.Errorf("%s: %w", lines.Text(), err)
		}
	}
	return lines.Err()
}

func (d *driver) execute(r request) error {
	switch r.Do {
	case "connect":
		return d.connect(r)
	case "disconnect":
		return d.client.Disconnect()
	case "reconnect":
		return d.client.Connect()
	case "subscribe":
		return d.subscribe(r)
	case "unsubscribe", "resubscribe":
		sub, ok := d.client.GetSubscription(r.Channel)
		if !ok {
			return errors.New("there is no such subscription")
		}
		if r.Do == "unsubscribe" {
			return sub.Unsubscribe()
		}
		return sub.Subscribe()
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return d.call(ctx, r)
}

// call executes a request that has a reply from the server, and prints the result.
func (d *driver) call(ctx context.Context, r request) error {
	var done event
	var err error
	switch r.Do {
	case "publish":
		done.Event = "published"
		_, err = d.client.Publish(ctx, r.Channel, []byte(r.Data))
	case "rpc":
		done.Event = "rpc"
		_, err = d.client.RPC(ctx, r.Method, []byte(r.Data))
	case "presence":
		done.Event = "presence"
		_, err = d.client.Presence(ctx, r.Channel)
	case "history":
		done, err = d.history(ctx, r)
	default:
		return errors.New("unknown request")
	}
	done.Code, done.Reason = errorDetails(err)
	d.print(done)
	return nil
}

func (d *driver) history(ctx context.Context, r request) (event, error) {
	options := []centrifuge.HistoryOption{centrifuge.WithHistoryLimit(r.Limit), centrifuge.WithHistoryReverse(r.Reverse)}
	if r.Since != nil {
		options = append(options, centrifuge.WithHistorySince(&centrifuge.StreamPosition{Offset: r.Since.Offset, Epoch: r.Since.Epoch}))
	}
	result, err := d.client.History(ctx, r.Channel, options...)
	e := event{Event: "history", position: position{result.Offset, result.Epoch}}
	for _, p := range result.Publications {
		e.Publications = append(e.Publications, event{Data: string(p.Data), position: position{Offset: p.Offset}})
	}
	return e, err
}

func (d *driver) connect(r request) error {
	create := centrifuge.NewJsonClient
	if d.protobuf {
		create = centrifuge.NewProtobufClient
	}
	config := centrifuge.Config{
		Token: r.Token, ReadTimeout: timeout, WriteTimeout: timeout, HandshakeTimeout: timeout,
		MinReconnectDelay: 5 * time.Millisecond, MaxReconnectDelay: 100 * time.Millisecond,
	}
	if r.Tokens != nil {
		config.GetToken = func(centrifuge.ConnectionTokenEvent) (string, error) { return d.nextToken(&r.Tokens, "") }
	}
	d.client = create("ws://"+r.URL+"/connection/websocket", config)
	d.client.OnConnecting(func(e centrifuge.ConnectingEvent) {
		d.print(event{Event: "connecting", Code: e.Code, Reason: e.Reason})
	})
	d.client.OnConnected(func(centrifuge.ConnectedEvent) { d.print(event{Event: "connected", Reason: "websocket"}) })
	d.client.OnDisconnected(func(e centrifuge.DisconnectedEvent) {
		d.print(event{Event: "disconnected", Code: e.Code, Reason: e.Reason})
	})
	d.client.OnError(func(e centrifuge.ErrorEvent) { d.printError("", e.Error) })
	// The following handlers are for server-side subscriptions.
	d.client.OnSubscribed(func(e centrifuge.ServerSubscribedEvent) {
		d.printSubscribed(e.Channel, e.WasRecovering, e.Recovered, e.StreamPosition)
	})
	d.client.OnUnsubscribed(func(e centrifuge.ServerUnsubscribedEvent) { d.print(event{Event: "unsubscribed", Channel: e.Channel}) })
	d.client.OnPublication(func(e centrifuge.ServerPublicationEvent) { d.printPublication(e.Channel, e.Publication) })
	return d.client.Connect()
}

func (d *driver) subscribe(r request) error {
	config := centrifuge.SubscriptionConfig{Token: r.Token, MinResubscribeDelay: 5 * time.Millisecond, MaxResubscribeDelay: 100 * time.Millisecond}
	if r.Tokens != nil {
		config.GetToken = func(centrifuge.SubscriptionTokenEvent) (string, error) { return d.nextToken(&r.Tokens, r.Channel) }
	}
	if r.Since != nil {
		config.GetState = func(centrifuge.SubscriptionGetStateEvent) (centrifuge.StreamPosition, error) {
			return centrifuge.StreamPosition{Offset: r.Since.Offset, Epoch: r.Since.Epoch}, nil
		}
	}
	sub, err := d.client.NewSubscription(r.Channel, config)
	if err != nil {
		return err
	}
	sub.OnSubscribing(func(e centrifuge.SubscribingEvent) {
		d.print(event{Event: "subscribing", Channel: r.Channel, Code: e.Code, Reason: e.Reason})
	})
	sub.OnSubscribed(func(e centrifuge.SubscribedEvent) {
		d.printSubscribed(r.Channel, e.WasRecovering, e.Recovered, e.StreamPosition)
	})
	sub.OnUnsubscribed(func(e centrifuge.UnsubscribedEvent) {
		d.print(event{Event: "unsubscribed", Channel: r.Channel, Code: e.Code, Reason: e.Reason})
	})
	sub.OnError(func(e centrifuge.SubscriptionErrorEvent) { d.printError(r.Channel, e.Error) })
	sub.OnPublication(func(e centrifuge.PublicationEvent) { d.printPublication(r.Channel, e.Publication) })
	return sub.Subscribe()
}

func (d *driver) printSubscribed(channel string, wasRecovering, recovered bool, at *centrifuge.StreamPosition) {
	e := event{Event: "subscribed", Channel: channel, Recovered: recovered, WasRecovering: wasRecovering}
	if at != nil {
		e.position = position{at.Offset, at.Epoch}
	}
	d.print(e)
}

func (d *driver) printPublication(channel string, p centrifuge.Publication) {
	d.print(event{Event: "publication", Channel: channel, Data: string(p.Data), position: position{Offset: p.Offset}})
}

// nextToken removes and returns the first of tokens. If none is left, it returns ErrUnauthorized.
func (d *driver) nextToken(tokens *[]string, channel string) (string, error) {
	d.print(event{Event: "token", Channel: channel})
	if len(*tokens) == 0 {
		return "", centrifuge.ErrUnauthorized
	}
	next := (*tokens)[0]
	*tokens = (*tokens)[1:]
	return next, nil
}

func (d *driver) printError(channel string, err error) {
	code, text := errorDetails(err)
	d.print(event{Event: "error", Channel: channel, Code: code, Reason: text})
}

// errorDetails returns the server's error code and message for err. The code is 1 for an error of
// the client itself, and 0 if err is nil.
func errorDetails(err error) (code uint32, text string) {
	if err == nil {
		return 0, ""
	}
	if serverErr, ok := errors.AsType[*centrifuge.Error](err); ok {
		return serverErr.Code, serverErr.Message
	}
	return 1, err.Error()
}

func (d *driver) print(e event) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.out.Encode(e) // The reading process may have exited.
}
