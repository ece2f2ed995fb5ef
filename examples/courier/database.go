package main

import (
	"crypto/rand"
	"maps"
	"slices"
	"sync"
)

// database is a substitute for the orders and the sign-in that your backend already has.
type database struct {
	mu       sync.Mutex
	sessions map[string]string           // the user of each session
	orders   map[string]map[string]order // by courier and ID
}

func newDatabase() *database {
	return &database{sessions: map[string]string{}, orders: map[string]map[string]order{}}
}

func (db *database) signIn(user string) (session string) {
	db.mu.Lock()
	defer db.mu.Unlock()
	session = rand.Text()
	db.sessions[session] = user
	return session
}

func (db *database) userOfSession(session string) string {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.sessions[session]
}

func (db *database) endSessions(user string) {
	db.mu.Lock()
	defer db.mu.Unlock()
	maps.DeleteFunc(db.sessions, func(_, owner string) bool { return owner == user })
}

func (db *database) save(courier string, o order) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if db.orders[courier] == nil {
		db.orders[courier] = map[string]order{}
	}
	db.orders[courier][o.ID] = o
}

func (db *database) ordersOf(courier string) []order {
	db.mu.Lock()
	defer db.mu.Unlock()
	return slices.Collect(maps.Values(db.orders[courier]))
}

func (db *database) isDelivering(courier, id string) bool {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.orders[courier][id].State == "accepted"
}
