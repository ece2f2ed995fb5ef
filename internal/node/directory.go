package node

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"gopush/internal/channel"
	"gopush/internal/cluster"
	"gopush/internal/parallel"
	"gopush/internal/web"
)

// directory implements web.Directory, the operators' view of keys. The store, which all nodes of a
// cluster share, lists the keys with stored data. Each node adds the keys that its clients
// subscribe to, and the push rates of the busiest keys that it owns.
type directory struct {
	store store
	hub   *channel.Hub
	list  cluster.Question[keyQuery, seenKey]
}

// directory returns the node's implementation of web.Directory. Call it before the cluster runs.
func (n *Node) directory() web.Directory {
	d := &directory{store: n.store, hub: n.hub}
	d.list = cluster.NewQuestion(n.cluster, nodeName(n.cfg.Load()), "keys", d.own)
	return d
}

// keyQuery asks a node about keys. If Keys is not empty, it asks for the subscribers and push rates
// of those keys. Otherwise it asks for the busiest keys if Busiest is set, or else for the
// subscribed keys in name order.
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
	Subscribers int     `json:"subscribers,omitempty"` // subscribers connected to that node
	Pushes      float64 `json:"pushes,omitempty"`      // per second
}

// own answers a keyQuery for this node.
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

// sumKeys adds up the answers of all nodes for each key, and sorts the result by key.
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

// askedAtOnce is the maximum number of concurrent calls in askStore.
const askedAtOnce = 64

// askStore calls ask concurrently for the elements of all, and returns the results in order. After
// an error it starts no further calls.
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
