package admin

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strings"

	"gopush/internal/access/auth"
	"gopush/internal/channel"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/web"
)

// keyDirectory is the operators' view of keys. The store, which all nodes of a
// cluster share, lists the keys with stored data. Each node adds the keys that its clients
// subscribe to, and the push rates of the busiest keys that it owns.
type keyDirectory struct {
	store    store.Groups
	hub      *channel.Hub
	question peers.Question[nodeKeyQuery, keyActivity]
}

func newKeyDirectory(cfg *Config) *keyDirectory {
	d := &keyDirectory{store: cfg.Groups, hub: cfg.Hub}
	d.question = peers.NewQuestion(cfg.Nodes, "keys", d.answerLocal)
	return d
}

func (d *keyDirectory) routes() []web.Route {
	return []web.Route{
		{Pattern: "GET /v1/keys", Right: auth.Read, JSON: d.serveKeys},
		{Pattern: "GET /v1/keys/{key}/groups", Right: auth.Read, JSON: d.serveGroups},
	}
}

// keyListQuery says which keys to list.
type keyListQuery struct {
	Prefix string
	// Busiest lists keys by push rate, highest first. Rates are known only for about 2,000 recently
	// used keys per node. If Busiest is false, all keys are listed by name.
	Busiest bool
	// Idle applies only if the field Busiest is set. The keys with the highest push rates are then
	// followed by all other keys, in name order.
	Idle bool
	// Limit is the approximate page size. A shorter page need not be the last; only an empty
	// KeyPage.Next marks the last page.
	Limit int
	After string // After is the KeyPage.Next of the previous page, or "" for the first page.
}

// KeyPage is the response to GET /v1/keys.
type KeyPage struct {
	Keys    []KeyRow `json:"keys"`
	Next    string   `json:"next,omitempty"` // cursor for the next page; "" on the last page
	Missing []string `json:"missing"`
}

// KeyRow describes one key in a KeyPage.
type KeyRow struct {
	Key         string  `json:"key"`
	Subscribers int     `json:"subscribers"`
	Stored      int     `json:"stored"`
	Pushes      float64 `json:"pushes"` // recent pushes per second; 0 if too few to be counted
	Last        string  `json:"last,omitempty"`
}

func (d *keyDirectory) serveKeys(r *http.Request) (any, error) {
	q, err := web.ParseQuery(r, "prefix", "sort", "idle", "limit", "after")
	if err != nil {
		return nil, err
	}
	k := keyListQuery{Prefix: q.Get("prefix"), After: q.Get("after")}
	if k.Busiest, err = parseChoice(q.Get("sort"), "sort", "rate", "name"); err != nil {
		return nil, err
	}
	if k.Idle, err = parseChoice(q.Get("idle"), "idle", "1", "0"); err != nil {
		return nil, err
	}
	if k.Limit, err = parsePageLimit(q.Get("limit")); err != nil {
		return nil, err
	}
	page, err := d.find(r.Context(), k)
	page.Keys, page.Missing = orEmpty(page.Keys), orEmpty(page.Missing)
	return page, err
}

// nodeKeyQuery asks a node about keys. If Keys is not empty, it asks for the subscribers and push
// rates of those keys. Otherwise it asks for the busiest keys if Busiest is set, or else for the
// subscribed keys in name order.
type nodeKeyQuery struct {
	Keys    []string `json:"keys,omitempty"`
	Busiest bool     `json:"busiest,omitempty"`
	Prefix  string   `json:"prefix,omitempty"`
	After   string   `json:"after,omitempty"`
	Limit   int      `json:"limit,omitempty"`
}

// keyActivity is one node's count of the subscribers and pushes of a key.
type keyActivity struct {
	Key string `json:"key"`
	// subscribers connected to the answering node
	Subscribers int     `json:"subscribers,omitempty"`
	Pushes      float64 `json:"pushes,omitempty"` // pushes per second
}

// answerLocal answers a nodeKeyQuery for this node.
func (d *keyDirectory) answerLocal(_ context.Context, q nodeKeyQuery) (activity []keyActivity, err error) {
	switch {
	case len(q.Keys) > 0:
		for _, key := range q.Keys {
			activity = append(activity, keyActivity{Key: key, Subscribers: d.hub.LocalSubscribers(key), Pushes: d.hub.PushRate(key)})
		}
	case q.Busiest:
		for _, k := range d.hub.Busiest(math.MaxInt) {
			if strings.HasPrefix(k.Key, q.Prefix) {
				activity = append(activity, keyActivity{Key: k.Key, Pushes: k.Rate})
			}
		}
	default:
		for _, key := range d.hub.SubscribedAfter(q.Prefix, q.After, q.Limit) {
			activity = append(activity, keyActivity{Key: key})
		}
	}
	return activity, nil
}

// sumByKey adds up the answers of all nodes for each key, and sorts the result by key.
func sumByKey(activity []keyActivity) (all []keyActivity) {
	slices.SortFunc(activity, func(a, b keyActivity) int { return cmp.Compare(a.Key, b.Key) })
	for _, k := range activity {
		if last := len(all) - 1; last >= 0 && all[last].Key == k.Key {
			all[last].Subscribers += k.Subscribers
			all[last].Pushes += k.Pushes
			continue
		}
		all = append(all, k)
	}
	return all
}
