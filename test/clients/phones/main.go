// Command phones sends notifications with libraries that are independent of gopush. The tests in
// test/apps compare its requests and its speed with those of a node. It is a module of its own, so
// that the libraries are neither dependencies of gopush nor compiled by the linters.
//
// It reads a task as JSON from its only argument, and prints the result for each token.
package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"net/http"
	"os"
	"sync"
	"time"

	"firebase.google.com/go/v4/messaging"
	"github.com/sideshow/apns2"
	"github.com/sideshow/apns2/payload"
	"github.com/sideshow/apns2/token"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
	"google.golang.org/api/option"
)

type task struct {
	App, URL, CAFile, AppleKeyFile, GoogleKeyFile string
	KeyID, TeamID, Topic, Project                 string
	Tokens                                        []string
	Title, Body, Key, ID, CollapseID              string
	Expires                                       int64 // Unix seconds
	// Rounds is how many further notifications each of 128 workers sends to the first token.
	Rounds int
}

func main() {
	var t task
	if err := json.Unmarshal([]byte(os.Args[1]), &t); err != nil {
		log.Fatal(err)
	}
	// The client trusts only the mock.
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(t.CAFile)))
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}}
	newSender := t.newAppleSender
	if t.App == "android" {
		newSender = t.newGoogleSender
	}
	send := newSender(client)
	for _, device := range t.Tokens {
		fmt.Println(send(device))
	}
	var workers sync.WaitGroup
	for range 128 {
		workers.Go(func() {
			for range t.Rounds {
				send(t.Tokens[0])
			}
		})
	}
	workers.Wait()
}

func (t *task) newAppleSender(client *http.Client) func(device string) string {
	apple := apns2.NewTokenClient(&token.Token{AuthKey: must(token.AuthKeyFromFile(t.AppleKeyFile)), KeyID: t.KeyID, TeamID: t.TeamID})
	apple.Host, apple.HTTPClient = t.URL, client
	return func(device string) string {
		response := must(apple.Push(&apns2.Notification{
			DeviceToken: device, Topic: t.Topic, CollapseID: t.CollapseID, Priority: apns2.PriorityHigh, Expiration: time.Unix(t.Expires, 0),
			Payload: payload.NewPayload().AlertTitle(t.Title).AlertBody(t.Body).Sound("default").Category("ORDER").Custom("key", t.Key).Custom("id", t.ID),
		}))
		if response.Reason == apns2.ReasonUnregistered && time.Since(response.Timestamp.Time).Abs() < time.Hour {
			return "gone"
		}
		return cmp.Or(response.Reason, "accepted")
	}
}

func (t *task) newGoogleSender(client *http.Client) func(device string) string {
	ctx := context.WithValue(context.Background(), oauth2.HTTPClient, client)
	account := must(google.JWTConfigFromJSON(must(os.ReadFile(t.GoogleKeyFile)), "https://www.googleapis.com/auth/firebase.messaging"))
	// With a project and a client, the SDK does not search the machine or its network for credentials.
	config := newConfigFor(messaging.NewClient)
	config.ProjectID, config.Opts = t.Project, []option.ClientOption{option.WithHTTPClient(account.Client(ctx)), option.WithEndpoint(t.URL + "/v1")}
	fcm := must(messaging.NewClient(ctx, config))
	return func(device string) string {
		name, err := fcm.Send(ctx, &messaging.Message{
			//lint:ignore SA1019 Apps register tokens, which the node sends in this field too.
			Token: device, Data: map[string]string{"key": t.Key, "id": t.ID},
			Notification: &messaging.Notification{Title: t.Title, Body: t.Body},
			Android: &messaging.AndroidConfig{
				Priority: "high", TTL: new(time.Minute), Notification: &messaging.AndroidNotification{Tag: t.CollapseID, ChannelID: "orders"},
			},
			APNS: &messaging.APNSConfig{
				Headers: map[string]string{"apns-push-type": "alert", "apns-priority": "10", "apns-collapse-id": t.CollapseID, "apns-expiration": fmt.Sprint(t.Expires)},
				Payload: &messaging.APNSPayload{Aps: &messaging.Aps{Sound: "default", Category: "ORDER"}},
			},
		})
		if messaging.IsUnregistered(err) {
			return "gone"
		}
		must(name, err)
		return "accepted"
	}
}

// newConfigFor returns the argument of messaging.NewClient, whose type has no public name. The usual
// firebase.NewApp would compile Firestore and Cloud Storage, which are over 200 further packages.
func newConfigFor[T any](func(context.Context, *T) (*messaging.Client, error)) *T { return new(T) }

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
