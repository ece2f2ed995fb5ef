package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"gopush/client"
)

// auction is the backend of one room.
type auction struct {
	gopush      *client.Publisher
	db          *database // your own bids and comments
	pricePushed time.Time // is used only by pushChanges
}

func newAuction(cfg client.PublisherConfig, db *database) (*auction, error) {
	cfg.RetryFor = -1 // The jobs repeat what has failed, with the newest data.
	gopush, err := client.NewPublisher(cfg)
	return &auction{gopush: gopush, db: db}, err
}

func (a *auction) addRoutes(mux *http.ServeMux, nodeURL, hookSecret string) {
	mux.HandleFunc("GET /config", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, map[string]any{"url": nodeURL})
	})
	mux.HandleFunc("GET /time", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, time.Now().UnixMilli())
	})
	mux.HandleFunc("GET /comments", func(w http.ResponseWriter, _ *http.Request) {
		writeJSON(w, a.db.lastComments())
	})
	mux.Handle("GET /token", signedIn(a.serveToken))
	mux.Handle("POST /bids", signedIn(a.placeBid))
	mux.Handle("POST /hooks/", &client.Hooks{Secret: hookSecret, Publish: a.moderate})
}

func writeJSON(w http.ResponseWriter, value any) {
	w.Header().Set("Cache-Control", "no-store")
	json.NewEncoder(w).Encode(value)
}

func (a *auction) serveToken(w http.ResponseWriter, _ *http.Request, user string) {
	token, err := a.gopush.SignToken(user)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Cache-Control", "no-store")
	io.WriteString(w, token)
}

type comment struct {
	ID    int    `json:"id"`
	User  string `json:"user"`
	Nonce string `json:"nonce"` // is the same in each attempt of a page to send the comment
	Text  string `json:"text"`
}

// moderate decides about each comment that a page publishes.
func (a *auction) moderate(_ context.Context, r *client.HookRequest) (client.PublishResult, error) {
	refuse := func(reason string) (client.PublishResult, error) {
		return client.PublishResult{}, &client.Refusal{Message: reason}
	}
	var c comment
	switch err := json.Unmarshal(r.Data, &c); {
	case r.User == "":
		return refuse("Sign in to comment.")
	case r.Key != "comments:1":
		return refuse("There is no such room.")
	case err != nil || c.Nonce == "" || len(c.Nonce) > 36:
		return refuse("The comment needs a nonce of 1 to 36 bytes.")
	case !strings.ContainsFunc(c.Text, isVisible) || utf8.RuneCountInString(c.Text) > 200:
		return refuse("Write 1 to 200 characters.")
	case strings.Contains(c.Text, "://"):
		return refuse("Links are not allowed.")
	}
	return client.PublishResult{Data: a.db.addComment(r.User, c.Nonce, c.Text)}, nil
}

// isVisible reports whether a character leaves a mark, unlike a zero-width space, for example.
func isVisible(r rune) bool {
	isFiller := r == '\u2800' || unicode.Is(unicode.Other_Default_Ignorable_Code_Point, r)
	return !isFiller && unicode.In(r, unicode.Letter, unicode.Number, unicode.Punct, unicode.Symbol)
}

type bid struct {
	ID     string `json:"id"`
	User   string `json:"user"`
	Amount int    `json:"amount"`
	Time   int64  `json:"time"` // when it was known to be the highest, in Unix milliseconds
	Outbid string `json:"-"`    // the user who had the highest bid before
}

// placeBid only saves the bid, so it also works while the node is down.
func (a *auction) placeBid(w http.ResponseWriter, r *http.Request, user string) {
	amount, err := strconv.Atoi(r.FormValue("amount"))
	if err != nil {
		http.Error(w, "The amount must be a whole number.", http.StatusBadRequest)
		return
	}
	refusal := a.db.addBid(user, amount)
	if refusal != "" {
		w.WriteHeader(http.StatusConflict)
	}
	writeJSON(w, map[string]any{"refusal": refusal, "highest": a.db.highestBid()})
}

// pushBid pushes a bid to the room, and tells the user whom it has outbid. It is safe to repeat.
func (a *auction) pushBid(ctx context.Context, b bid) error {
	once := client.IdempotencyKey(b.ID)
	if _, err := a.gopush.PushJSON(ctx, "bids:1", b, once); err != nil {
		return err
	}
	if b.Outbid == "" {
		return nil
	}
	_, err := a.gopush.PushJSON(ctx, "outbid:#"+b.Outbid, b, once, client.Replace("auction-1"))
	return err
}

// pushChanges pushes the new bids in order, and then the price. It repeats an unchanged price every
// second, so that a page can tell a quiet auction from a stalled connection.
func (a *auction) pushChanges(ctx context.Context) error {
	bids := a.db.unsentBids()
	for _, b := range bids {
		if err := a.pushBid(ctx, b); err != nil {
			return fmt.Errorf("push a bid: %w", err)
		}
		a.db.markSent(b)
	}

	if len(bids) == 0 && time.Since(a.pricePushed) < time.Second {
		return nil
	}
	if _, err := a.gopush.PushJSON(ctx, "price:1", a.db.highestBid()); err != nil {
		return fmt.Errorf("push the price: %w", err)
	}
	a.pricePushed = time.Now()
	return nil
}

// pushViewers pushes the number of connections that follow the price.
func (a *auction) pushViewers(ctx context.Context) error {
	info, err := a.gopush.KeyInfo(ctx, "price:1")
	if err != nil {
		return fmt.Errorf("count the viewers: %w", err)
	}
	_, err = a.gopush.PushJSON(ctx, "viewers:1", info.Subscribers)
	return err
}

// startJobs starts the jobs, which run until ctx ends.
func (a *auction) startJobs(ctx context.Context) {
	go repeat(ctx, 100*time.Millisecond, a.pushChanges)
	go repeat(ctx, 2*time.Second, a.pushViewers)
}

// repeat calls job at an interval until ctx ends. It logs the first of a series of failures.
func repeat(ctx context.Context, interval time.Duration, job func(context.Context) error) {
	hasFailed := false
	for ticks := time.Tick(interval); ctx.Err() == nil; <-ticks {
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		err := job(attempt)
		cancel()
		if err != nil && !hasFailed && ctx.Err() == nil {
			log.Print("A job has failed, and will be repeated: ", err)
		}
		hasFailed = err != nil
	}
}
