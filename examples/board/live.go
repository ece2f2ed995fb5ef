package main

import (
	"context"
	"log"
	"time"

	"gopush/client"
)

const boardKey = "board:1"

// live has all calls to gopush. A live page needs only the methods token and changed.
type live struct {
	signals       *client.Publisher // never retries, because pages correct themselves
	notifications *client.Publisher // retries while the node is down
}

func newLive(cfg client.PublisherConfig) (*live, error) {
	cfg.RetryFor = -1
	signals, err := client.NewPublisher(cfg)
	if err != nil {
		return nil, err
	}

	cfg.RetryFor = time.Hour
	notifications, err := client.NewPublisher(cfg)
	if err != nil {
		return nil, err
	}
	return &live{signals, notifications}, nil
}

// token returns a token with which the user's page can subscribe to the board and the user's inbox.
func (l *live) token(user string) (string, error) {
	return l.signals.SignToken(user, client.Claim("channels", []string{boardKey}), client.ValidFor(10*time.Minute))
}

// changed makes all open pages refresh.
func (l *live) changed() { l.signal(struct{}{}) }

// showToEverybody makes all open pages show html immediately, and refresh when no more of it
// arrives.
func (l *live) showToEverybody(html string) { l.signal(html) }

func (l *live) signal(payload any) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	if _, err := l.signals.PushJSON(ctx, boardKey, payload, client.Replace("changed")); err != nil {
		log.Print("A signal is lost, and the pages will correct themselves: ", err)
	}
}

type notification struct {
	Title string `json:"title"`
	Body  string `json:"body,omitempty"`
	URL   string `json:"url"`
}

// notify adds a notification to the user's bell. It blocks while the node is down.
func (l *live) notify(user string, n notification) {
	if _, err := l.notifications.PushJSON(context.Background(), "inbox:#"+user, n); err != nil {
		log.Print("A notification is lost: ", err)
	}
}
