package main

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	openingPrice = 120
	maxRaise     = 1000
	keptComments = 10_000
)

// database is a substitute for the tables that your backend has. Each method is one transaction.
type database struct {
	mu       sync.Mutex
	highest  bid
	unsent   []bid
	comments []comment
	lastID   int
}

func newDatabase() *database {
	return &database{highest: bid{Amount: openingPrice}, comments: []comment{}}
}

// addBid saves a bid as the highest one and as unsent, or returns why it is refused.
func (db *database) addBid(user string, amount int) (refusal string) {
	db.mu.Lock()
	defer db.mu.Unlock()

	switch price := db.highest.Amount; {
	case user == db.highest.User:
		return "You already had the highest bid."
	case amount <= price:
		return "The price had already reached that amount."
	case amount > price+maxRaise:
		return fmt.Sprintf("Raise the price by at most €%d.", maxRaise)
	}
	db.highest = bid{ID: rand.Text(), User: user, Amount: amount, Time: time.Now().UnixMilli(), Outbid: db.highest.User}
	db.unsent = append(db.unsent, db.highest)
	return ""
}

// highestBid returns the highest bid with the current time. The opening price is a bid without a
// user.
func (db *database) highestBid() bid {
	db.mu.Lock()
	defer db.mu.Unlock()

	b := db.highest
	b.Time = time.Now().UnixMilli()
	return b
}

// unsentBids returns the bids that are not marked as sent, oldest first.
func (db *database) unsentBids() []bid {
	db.mu.Lock()
	defer db.mu.Unlock()
	return slices.Clone(db.unsent)
}

func (db *database) markSent(sent bid) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.unsent = slices.DeleteFunc(db.unsent, func(b bid) bool { return b.ID == sent.ID })
}

// addComment saves and returns a new comment, or returns the user's comment with the same nonce. A
// real table has a unique index on the user and the nonce.
func (db *database) addComment(user, nonce, text string) comment {
	db.mu.Lock()
	defer db.mu.Unlock()

	for _, c := range db.comments {
		if c.User == user && c.Nonce == nonce {
			return c
		}
	}

	db.lastID++
	c := comment{ID: db.lastID, User: user, Nonce: nonce, Text: text}
	db.comments = append(db.comments, c)
	db.comments = db.comments[max(0, len(db.comments)-keptComments):]
	return c
}

// lastComments returns the last 20 comments, oldest first.
func (db *database) lastComments() []comment {
	db.mu.Lock()
	defer db.mu.Unlock()
	return slices.Clone(db.comments[max(0, len(db.comments)-20):])
}

// signedIn passes the user of the request's session to serve. Without a session, the status is 401.
// The example has no passwords, so a session is simply the user's name.
func signedIn(serve func(w http.ResponseWriter, r *http.Request, user string)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		user := r.Header.Get("Authorization")
		if !slices.Contains([]string{"Ada", "Ben", "Cleo"}, user) {
			http.Error(w, "Sign in first.", http.StatusUnauthorized)
			return
		}
		serve(w, r, user)
	}
}
