package main

import (
	"context"
	"encoding/json"
	"log"
	"time"

	"gopush/client"
)

const boardKey = "board:1"

// live has all calls to gopush. A live page needs only the methods token and changed.
type live struct {
	signals       *client.Publisher // never retries, because pages correct themselves
	notifications *client.Publisher // retries while the node is down

	// jobs change the bells, one after the other, like a real app's job queue. If it is full, the
	// next request waits.
	jobs chan func(context.Context) error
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

	l := &live{signals, notifications, make(chan func(context.Context) error, 1000)}
	go func() {
		for job := range l.jobs {
			if err := job(context.Background()); err != nil {
				log.Print("A bell has missed a change: ", err)
			}
		}
	}()
	return l, nil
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

// notify adds a notification to the user's bell.
func (l *live) notify(user string, n notification) {
	l.jobs <- func(ctx context.Context) error {
		_, err := l.notifications.PushJSON(ctx, "inbox:#"+user, n)
		return err
	}
}

// withdraw deletes the notification about a URL from the user's bell.
func (l *live) withdraw(user, url string) {
	l.jobs <- func(ctx context.Context) error {
		for m, err := range l.notifications.Messages(ctx, "inbox:#"+user, client.Range{Reverse: true}) {
			if err != nil {
				return err
			}
			var n notification
			if json.Unmarshal(m.Payload(), &n) == nil && n.URL == url {
				_, err := l.notifications.DeleteMessages(ctx, "inbox:#"+user, m.ID)
				return err
			}
		}
		return nil
	}
}
