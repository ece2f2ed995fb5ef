package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	"github.com/centrifugal/centrifuge-go"
)

// phone holds what outlasts a run of the app.
type phone struct {
	nodeURL, backendURL string
	user, session       string
	device              string        // is created once, when the app is installed
	screen              chan<- string // gets what the courier sees

	mu    sync.Mutex
	shown map[string]string // the text of each order and chat message on the screen
}

// app is one run of the courier's app. It does with centrifuge-go what the guide does in Kotlin and
// Dart.
type app struct {
	*phone
	client *centrifuge.Client
}

// startApp connects with the phone's device name, so that the node sends what the phone has missed.
func (p *phone) startApp() (*app, error) {
	a := &app{phone: p}
	a.client = centrifuge.NewProtobufClient(p.nodeURL, centrifuge.Config{
		Data:     fmt.Appendf(nil, `{"device":%q}`, p.device),
		GetToken: func(centrifuge.ConnectionTokenEvent) (string, error) { return p.call("GET", "/token") },
	})

	// The node subscribes the app to the keys in its token, so their messages arrive at the client.
	a.client.OnPublication(func(e centrifuge.ServerPublicationEvent) { p.show(e.Channel, e.Data) })
	a.client.OnSubscribed(func(e centrifuge.ServerSubscribedEvent) {
		if e.WasRecovering && !e.Recovered {
			go p.reload(e.Channel)
		}
	})
	a.client.OnDisconnected(func(e centrifuge.DisconnectedEvent) {
		const unauthorized = 1 // The backend has refused a token. Higher codes come from the node.
		if e.Code == unauthorized {
			p.screen <- "Please sign in."
		} else if e.Code > unauthorized {
			go a.reconnectWithNewToken()
		}
	})
	return a, a.client.Connect()
}

// reconnectWithNewToken lets the backend decide whether the user may come back.
func (a *app) reconnectWithNewToken() {
	a.client.SetToken("")
	_ = a.client.Connect() // The SDK keeps trying after an error.
}

// join subscribes to the chat of an order, on the same connection.
func (a *app) join(id string) error {
	// The SDK keeps a subscription that was refused or ended, but does not resume it by itself.
	if sub, exists := a.client.GetSubscription("order:" + id); exists {
		return sub.Subscribe()
	}

	sub, err := a.client.NewSubscription("order:"+id, centrifuge.SubscriptionConfig{
		GetToken: func(centrifuge.SubscriptionTokenEvent) (string, error) { return a.call("GET", "/orders/"+id+"/token") },
	})
	if err != nil {
		return err
	}
	sub.OnPublication(func(e centrifuge.PublicationEvent) { a.show(sub.Channel, e.Data) })
	sub.OnUnsubscribed(func(centrifuge.UnsubscribedEvent) { a.screen <- "The chat of the order " + id + " has ended." })
	return sub.Subscribe()
}

// sendPosition publishes to a key to which the app does not subscribe, so nothing comes back.
func (a *app) sendPosition(ctx context.Context, id, position string) error {
	_, err := a.client.Publish(ctx, "position:"+id+"#"+a.user, []byte(position))
	return err
}

// show handles a message. It replaces the entry with the same ID, so a duplicate changes nothing.
func (p *phone) show(key string, payload []byte) {
	var entry struct{ ID, State, Body string }
	if err := json.Unmarshal(payload, &entry); err != nil {
		return // One bad message must not stop the app.
	}
	text := "Chat: " + entry.Body
	if strings.HasPrefix(key, "courier:") {
		text = fmt.Sprintf("Order %s is %s: %s", entry.ID, entry.State, entry.Body)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if name := key + " " + entry.ID; p.shown[name] != text {
		p.shown[name] = text
		p.screen <- text
	}
}

// reload loads the orders from the backend, after messages have expired that the app has missed.
func (p *phone) reload(key string) {
	var orders []json.RawMessage
	list, err := p.call("GET", "/orders")
	if err != nil || json.Unmarshal([]byte(list), &orders) != nil {
		p.screen <- "The orders may be out of date."
	}
	for _, o := range orders {
		p.show(key, o)
	}
}

// call sends a request to the app's backend. The SDK gives up after centrifuge.ErrUnauthorized,
// and tries again after any other error.
func (p *phone) call(method, path string) (body string, err error) {
	r, err := http.NewRequest(method, p.backendURL+path, nil)
	if err != nil {
		return "", err
	}
	r.Header.Set("Authorization", p.session)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	switch response.StatusCode {
	case http.StatusOK:
		return string(text), err
	case http.StatusUnauthorized, http.StatusForbidden:
		return "", centrifuge.ErrUnauthorized
	}
	return "", fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
}
