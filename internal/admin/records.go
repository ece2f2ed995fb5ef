package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/records"
)

// connectionRecords collects the connection records of a key from all nodes.
type connectionRecords struct {
	self    string // name of this node
	gateway *gateway.Gateway
	store   *records.Store // nil if records_keep = 0
	ofKey   cluster.Question[recordQuery, keyRecords]
}

func newConnectionRecords(cfg *Config) *connectionRecords {
	r := &connectionRecords{self: cfg.Name, gateway: cfg.Gateway, store: cfg.Records}
	r.ofKey = cluster.NewQuestion(cfg.Cluster, cfg.Name, "records", r.own)
	return r
}

// recordQuery asks a node for its newest records of a key.
type recordQuery struct {
	Key   string `json:"key"`
	Limit int    `json:"limit"`
}

// keyRecords is one node's answer to a recordQuery.
type keyRecords struct {
	Records []records.Record `json:"records"`
	// Since is the start of the node's records. Connections that ended earlier are unknown.
	Since time.Time `json:"since"`
}

// find returns up to limit records of the connections that subscribed to key on any node,
// newest first. Connections that ended before since are no longer recorded. The nodes in missing
// did not answer in time, so their records are absent. Only a failure on this node is returned as
// an error.
func (r *connectionRecords) find(ctx context.Context, key string, limit int) (found []records.Record, since time.Time, missing []string, err error) {
	answers, missing, err := r.ofKey.Ask(ctx, "", recordQuery{key, limit})
	for _, a := range answers {
		found = append(found, a.Records...)
		if a.Since.After(since) {
			since = a.Since
		}
	}
	return newestRecords(found, limit), since, missing, err
}

func newestRecords(all []records.Record, limit int) []records.Record {
	slices.SortStableFunc(all, func(a, b records.Record) int { return cmp.Or(b.Began.Compare(a.Began), cmp.Compare(a.Node, b.Node)) })
	return all[:min(len(all), limit)]
}

// own returns this node's records of a key, completed with the state of its open connections.
func (r *connectionRecords) own(ctx context.Context, q recordQuery) ([]keyRecords, error) {
	open := openOnes{key: q.Key, of: make(map[uint64]*records.Record)}
	err := open.findMore(ctx, r.gateway)
	if err != nil {
		return nil, err
	}
	known := keyRecords{Since: time.Now().UTC()}
	if r.store != nil {
		isOpen := func(connection uint64) bool { return open.of[connection] != nil }
		if known.Records, known.Since, err = r.store.Of(ctx, q.Key, q.Limit, isOpen); err != nil {
			return nil, fmt.Errorf("%w: %w", message.ErrUnavailable, err)
		}
	}
	for i := range known.Records {
		one := &known.Records[i]
		for !open.isComplete && open.lacks(one) {
			if err := open.findMore(ctx, r.gateway); err != nil {
				return nil, err
			}
		}
		now := open.of[one.Connection]
		switch {
		case now != nil && one.Continue(now):
			delete(open.of, now.Connection)
		// The search stopped before it reached this connection.
		case open.isLarge && open.lacks(one):
			one.Open, one.After = true, records.AfterUnknown
		}
	}
	for _, now := range open.of { // open connections that have no record any more
		known.Records = append(known.Records, *now)
	}
	for i := range known.Records {
		known.Records[i].Node = r.self
	}
	known.Records = newestRecords(known.Records, q.Limit)
	return []keyRecords{known}, nil
}

// openOnes collects the open connections that subscribe to a key. It fetches them in pages, newest
// first, because a key may have very many subscribers.
type openOnes struct {
	key        string
	of         map[uint64]*records.Record // by Record.Connection
	after      gateway.Place
	parts      int
	isComplete bool // all connections were found, or the search hit mostParts
	isLarge    bool // the search hit mostParts
}

// mostParts is the maximum number of pages, each of gateway.MaxFound connections.
const mostParts = 20

func (o *openOnes) findMore(ctx context.Context, g *gateway.Gateway) error {
	found, err := g.Find(ctx, gateway.Search{Key: o.key, Newest: true, Limit: gateway.MaxFound, After: o.after})
	if err != nil {
		return fmt.Errorf("%w: %w", message.ErrUnavailable, err)
	}
	for i := range found {
		if r := &found[i].Record; r.Connection != 0 {
			o.of[r.Connection] = r
		}
	}
	if o.parts++; len(found) < gateway.MaxFound {
		o.isComplete = true
		return nil
	}
	o.after = found[len(found)-1].Place
	o.isLarge = o.parts == mostParts
	o.isComplete = o.isLarge
	return nil
}

// lacks reports whether r belongs to a connection that may be open but has not been found.
func (o *openOnes) lacks(r *records.Record) bool {
	return o.of[r.Connection] == nil && r.Connection != 0 && r.Refused == 0 && !r.Perhaps && r.Ended.IsZero() && r.GoneBy.IsZero()
}

// Records returns up to limit records of the connections that subscribed to key on any node, newest
// first, and the names of the nodes that did not answer.
func (a *Admin) Records(ctx context.Context, key string, limit int) (found []records.Record, missing []string, err error) {
	found, _, missing, err = a.records.find(ctx, key, limit)
	return found, missing, err
}
