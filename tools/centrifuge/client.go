package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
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
	Reverse, Compression         bool
	JoinLeave                    bool `json:"join_leave"`
	Cookie, Delta                string
	Filter                       *filterNode

	// If PingDelay is not 0, the client has that MaxServerPingDelay in milliseconds, and waits for
	// replies only as long as the SDK does by default.
	PingDelay int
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

	Client     string            `json:"client,omitempty"`
	Info       *info             `json:"info,omitempty"`
	Tags       map[string]string `json:"tags,omitempty"`
	Clients    map[string]*info  `json:"clients,omitempty"`
	NumClients int               `json:"num_clients,omitempty"`
	NumUsers   int               `json:"num_users,omitempty"`
}

// info describes a client to other clients.
type info struct{ User, Client, ConnInfo, ChanInfo string }

func newInfo(c *centrifuge.ClientInfo) *info {
	if c == nil {
		return nil
	}
	return &info{c.User, c.Client, string(c.ConnInfo), string(c.ChanInfo)}
}

func newPublication(p centrifuge.Publication) event {
	return event{Data: string(p.Data), Offset: p.Offset, Info: newInfo(p.Info), Tags: p.Tags}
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
		var result centrifuge.RPCResult
		result, err = d.client.RPC(ctx, r.Method, []byte(r.Data))
		done = event{Event: "rpc", Data: string(result.Data)}
	case "presence":
		done, err = d.presence(ctx, r)
	case "presence_stats":
		var result centrifuge.PresenceStatsResult
		result, err = d.client.PresenceStats(ctx, r.Channel)
		done = event{Event: "presence_stats", NumClients: result.NumClients, NumUsers: result.NumUsers}
	case "history":
		done, err = d.history(ctx, r)
	default:
		return errors.New("unknown request")
	}
	done.Code, done.Reason = errorDetails(err)
	d.print(done)
	return nil
}

func (d *driver) presence(ctx context.Context, r request) (event, error) {
	result, err := d.client.Presence(ctx, r.Channel)
	e := event{Event: "presence", Clients: map[string]*info{}}
	for id, client := range result.Clients {
		e.Clients[id] = newInfo(&client)
	}
	return e, err
}

func (d *driver) history(ctx context.Context, r request) (event, error) {
	options := []centrifuge.HistoryOption{centrifuge.WithHistoryLimit(r.Limit), centrifuge.WithHistoryReverse(r.Reverse)}
	if r.Since != nil {
		options = append(options, centrifuge.WithHistorySince(&centrifuge.StreamPosition{Offset: r.Since.Offset, Epoch: r.Since.Epoch}))
	}
	result, err := d.client.History(ctx, r.Channel, options...)
	e := event{Event: "history", position: position{result.Offset, result.Epoch}}
	for _, p := range result.Publications {
		e.Publications = append(e.Publications, newPublication(p))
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
		EnableCompression: r.Compression,
	}
	if r.PingDelay != 0 {
		config.ReadTimeout = 0
		config.MaxServerPingDelay = time.Duration(r.PingDelay) * time.Millisecond
	}
	if r.Data != "" {
		config.Data = []byte(r.Data)
	}
	if r.Cookie != "" {
		config.Header = http.Header{"Cookie": {r.Cookie}}
	}
	if r.Tokens != nil {
		config.GetToken = func(centrifuge.ConnectionTokenEvent) (string, error) { return d.nextToken(&r.Tokens, "") }
	}
	d.client = create("ws://"+r.URL+"/connection/websocket", config)
	d.client.OnConnecting(func(e centrifuge.ConnectingEvent) {
		d.print(event{Event: "connecting", Code: e.Code, Reason: e.Reason})
	})
	d.client.OnConnected(func(e centrifuge.ConnectedEvent) {
		d.print(event{Event: "connected", Reason: "websocket", Client: e.ClientID, Data: string(e.Data)})
	})
	d.client.OnDisconnected(func(e centrifuge.DisconnectedEvent) {
		d.print(event{Event: "disconnected", Code: e.Code, Reason: e.Reason})
	})
	d.client.OnError(func(e centrifuge.ErrorEvent) { d.printError("", e.Error) })
	d.client.OnMessage(func(e centrifuge.MessageEvent) { d.print(event{Event: "message", Data: string(e.Data)}) })
	// The following handlers are for server-side subscriptions.
	d.client.OnSubscribed(func(e centrifuge.ServerSubscribedEvent) {
		d.printSubscribed(e.Channel, e.WasRecovering, e.Recovered, e.StreamPosition, e.Data)
	})
	d.client.OnUnsubscribed(func(e centrifuge.ServerUnsubscribedEvent) { d.print(event{Event: "unsubscribed", Channel: e.Channel}) })
	d.client.OnPublication(func(e centrifuge.ServerPublicationEvent) { d.printPublication(e.Channel, e.Publication) })
	d.client.OnJoin(func(e centrifuge.ServerJoinEvent) { d.printMember("join", e.Channel, e.ClientInfo) })
	d.client.OnLeave(func(e centrifuge.ServerLeaveEvent) { d.printMember("leave", e.Channel, e.ClientInfo) })
	return d.client.Connect()
}

func (d *driver) subscribe(r request) error {
	config := centrifuge.SubscriptionConfig{Token: r.Token, MinResubscribeDelay: 5 * time.Millisecond, MaxResubscribeDelay: 100 * time.Millisecond}
	if r.Tokens != nil {
		config.GetToken = func(centrifuge.SubscriptionTokenEvent) (string, error) { return d.nextToken(&r.Tokens, r.Channel) }
	}
	config.Delta, config.TagsFilter = centrifuge.DeltaType(r.Delta), r.Filter.build()
	config.JoinLeave = r.JoinLeave
	if r.Data != "" {
		config.Data = []byte(r.Data)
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
		d.printSubscribed(r.Channel, e.WasRecovering, e.Recovered, e.StreamPosition, e.Data)
	})
	sub.OnUnsubscribed(func(e centrifuge.UnsubscribedEvent) {
		d.print(event{Event: "unsubscribed", Channel: r.Channel, Code: e.Code, Reason: e.Reason})
	})
	sub.OnError(func(e centrifuge.SubscriptionErrorEvent) { d.printError(r.Channel, e.Error) })
	sub.OnPublication(func(e centrifuge.PublicationEvent) { d.printPublication(r.Channel, e.Publication) })
	sub.OnJoin(func(e centrifuge.JoinEvent) { d.printMember("join", r.Channel, e.ClientInfo) })
	sub.OnLeave(func(e centrifuge.LeaveEvent) { d.printMember("leave", r.Channel, e.ClientInfo) })
	return sub.Subscribe()
}

func (d *driver) printMember(name, channel string, member centrifuge.ClientInfo) {
	d.print(event{Event: name, Channel: channel, Info: newInfo(&member)})
}

func (d *driver) printSubscribed(channel string, wasRecovering, recovered bool, at *centrifuge.StreamPosition, data []byte) {
	e := event{Event: "subscribed", Channel: channel, Recovered: recovered, WasRecovering: wasRecovering, Data: string(data)}
	if at != nil {
		e.position = position{at.Offset, at.Epoch}
	}
	d.print(e)
}

func (d *driver) printPublication(channel string, p centrifuge.Publication) {
	e := newPublication(p)
	e.Event, e.Channel = "publication", channel
	d.print(e)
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
