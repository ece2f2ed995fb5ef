package node

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"gopush/internal/channel"
	"gopush/internal/parallel"
	"gopush/internal/web"
)

// directory is what operators see of keys. The store, which the nodes of a cluster share, has the keys for which something is stored. Each node tells which
// keys its own clients subscribe to, and which of the keys that it owns are pushed to most.
type directory struct {
	store store
	hub   *channel.Hub
	list  question[keyQuery, seenKey]
}

// directory returns what web asks. It is called before the cluster runs.
func (n *Node) directory() web.Directory {
	d := &directory{store: n.store, hub: n.hub}
	d.list = newQuestion(n, "keys", d.own)
	return d
}

// keyQuery asks a node for what it knows of Keys; if there are none, for the busiest keys, or for those that clients subscribe to, by name.
type keyQuery struct {
	Keys    []string `json:"keys,omitempty"`
	Busiest bool     `json:"busiest,omitempty"`
	Prefix  string   `json:"prefix,omitempty"`
	After   string   `json:"after,omitempty"`
	Limit   int      `json:"limit,omitempty"`
}

// seenKey is what a node knows of a key.
type seenKey struct {
	Key         string  `json:"key"`
	Subscribers int     `json:"subscribers,omitempty"` // its own clients
	Pushes      float64 `json:"pushes,omitempty"`      // a second
}

// own answers for this node.
func (d *directory) own(_ context.Context, q keyQuery) (seen []seenKey, err error) {
	busiest := d.hub.Busiest(math.MaxInt)
	switch {
	case len(q.Keys) > 0:
		rates := make(map[string]float64, len(busiest))
		for _, k := range busiest {
			rates[k.Key] = k.Rate
		}
		for _, key := range q.Keys {
			seen = append(seen, seenKey{Key: key, Subscribers: d.hub.OwnSubscribers(key), Pushes: rates[key]})
		}
	case q.Busiest:
		for _, k := range busiest {
			if strings.HasPrefix(k.Key, q.Prefix) {
				seen = append(seen, seenKey{Key: k.Key, Pushes: k.Rate})
			}
		}
	default:
		for _, key := range d.hub.SubscribedAfter(q.Prefix, q.After, q.Limit) {
			seen = append(seen, seenKey{Key: key})
		}
	}
	return seen, nil
}

// sumKeys returns each key once, by name, with what all nodes know of it.
func sumKeys(seen []seenKey) (all []seenKey) {
	slices.SortFunc(seen, func(a, b seenKey) int { return cmp.Compare(a.Key, b.Key) })
	for _, k := range seen {
		if last := len(all) - 1; last >= 0 && all[last].Key == k.Key {
			all[last].Subscribers += k.Subscribers
			all[last].Pushes += k.Pushes
			continue
		}
		all = append(all, k)
	}
	return all
}

// askedAtOnce is how many questions a store is asked at the same time.
const askedAtOnce = 64

// askStore asks a store about each of all, some at a time, and returns the answers in order. After an error it asks no more.
func askStore[Q, A any](all []Q, ask func(Q) (A, error)) ([]A, error) {
	answers := make([]A, len(all))
	err := parallel.Each(len(all), askedAtOnce, func(i int) (err error) {
		answers[i], err = ask(all[i])
		return err
	})
	if err != nil {
		return nil, err
	}
	return answers, nil
}
