package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"gopush/client"
)

type backend struct {
	gopush *client.Publisher
	db     *database // your own orders and sessions
}

func (b *backend) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /token", b.signedIn(b.connectionToken))
	mux.HandleFunc("GET /orders/{id}/token", b.signedIn(b.orderToken))
	mux.HandleFunc("GET /orders", b.signedIn(b.listOrders))
	mux.HandleFunc("POST /phone", b.signedIn(b.registerPhone))
	return mux
}

// signedIn passes the user of the request's session to serve. Without a session, the status is 401.
func (b *backend) signedIn(serve func(w http.ResponseWriter, r *http.Request, user string) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		user := b.db.userOfSession(r.Header.Get("Authorization"))
		if user == "" {
			http.Error(w, "sign in first", http.StatusUnauthorized)
		} else if err := serve(w, r, user); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}
}

// connectionToken identifies the user, and makes the node subscribe the app to the user's offers.
func (b *backend) connectionToken(w http.ResponseWriter, _ *http.Request, user string) error {
	token, err := b.gopush.SignToken(user, client.Claim("channels", []string{"courier:#" + user}))
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, token)
	return err
}

// orderToken admits the user to one order.
func (b *backend) orderToken(w http.ResponseWriter, r *http.Request, user string) error {
	id := r.PathValue("id")
	if !b.db.isDelivering(user, id) {
		http.Error(w, "this is not your order", http.StatusForbidden)
		return nil
	}
	token, err := b.gopush.SignToken(user, client.ForKey("order:"+id), client.ValidFor(2*time.Minute))
	if err != nil {
		return err
	}
	_, err = io.WriteString(w, token)
	return err
}

// listOrders returns the state that the app loads after a gap.
func (b *backend) listOrders(w http.ResponseWriter, _ *http.Request, user string) error {
	return json.NewEncoder(w).Encode(b.db.ordersOf(user))
}

// order is the whole state of an order, as its courier sees it.
type order struct {
	ID    string `json:"id"`
	State string `json:"state"` // offered, withdrawn, accepted or delivered
	Body  string `json:"body"`  // the text of a notification
}

// update saves an order, pushes it to its courier, and returns the ID of the message.
func (b *backend) update(ctx context.Context, courier string, o order) (string, error) {
	b.db.save(courier, o)
	options := []client.PushOption{client.Replace("order-" + o.ID)}
	if o.State != "offered" {
		options = append(options, client.WakeAfter(client.NoWake))
	}
	pushed, err := b.gopush.PushJSON(ctx, "courier:#"+courier, o, options...)
	return pushed.ID, err
}

// finish ends an order, and removes its courier from the order's key.
func (b *backend) finish(ctx context.Context, courier string, o order) error {
	o.State = "delivered" // From now on, orderToken refuses the courier.
	if _, err := b.update(ctx, courier, o); err != nil {
		return err
	}
	removal, err := b.gopush.RemoveFromKey(ctx, "order:"+o.ID, courier)
	if len(removal.Missing) > 0 {
		return fmt.Errorf("repeat the call when the nodes %v are back", removal.Missing)
	}
	return err
}

// registerPhone takes the push token that Apple, Google or Expo has given to the app.
func (b *backend) registerPhone(_ http.ResponseWriter, r *http.Request, user string) error {
	phone := client.PhoneAddress{App: r.FormValue("app"), Token: r.FormValue("token"), SignedIn: true}
	_, err := b.gopush.AddPhone(r.Context(), user, phone)
	return err
}

// signOutEverywhere disconnects all phones of a user, revokes their tokens and stops their
// notifications.
func (b *backend) signOutEverywhere(ctx context.Context, user string) error {
	b.db.endSessions(user) // Otherwise the app would simply fetch a new token.
	done, err := b.gopush.RevokeUser(ctx, user)
	if len(done.Missing) > 0 {
		return fmt.Errorf("repeat the call when the nodes %v are back", done.Missing)
	}
	return err
}

// hasSeen reports whether the courier's app has handled the message with the given ID.
func (b *backend) hasSeen(ctx context.Context, courier, id string) (bool, error) {
	why, err := b.gopush.Why(ctx, "courier:#"+courier, id, courier)
	return why.Receipt == "acknowledged" || why.Receipt == "read", err
}
