package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/channel"
	"gopush/internal/gateway"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/peers"
)

// connectionRecords collects the connection records of a key from all nodes.
type connectionRecords struct {
	self     string // name of this node
	search   findFunc
	store    *records.Store // nil if records_keep = 0
	question peers.Question[recordQuery, keyRecords]

	hub       *channel.Hub
	lastDelay func(key string) why.Delay // may be nil
}

func newConnectionRecords(cfg *Config) *connectionRecords {
	r := &connectionRecords{self: cfg.Nodes.Self(), search: cfg.Gateway.Find, store: cfg.Records, hub: cfg.Hub, lastDelay: cfg.LastDelay}
	r.question = peers.NewQuestion(cfg.Nodes, "records", r.findLocal)
	return r
}

// recordQuery asks a node for its newest records of a key.
type recordQuery struct {
	Key   string `json:"key"`
	Limit int    `json:"limit"`
	// User lets a node leave out the subscriptions and reads of other users. It must be equal to
	// records.UserOf(User).
	User string `json:"user,omitempty"`
	// Reads also requests the records that show when the key's history was read.
	Reads bool `json:"reads,omitempty"`
}

func (q recordQuery) forStore() records.Query {
	return records.Query{Key: q.Key, User: q.User, Limit: q.Limit}
}

// keyRecords is one node's answer to a recordQuery.
type keyRecords struct {
	Records []records.Record `json:"records"`
	Reads   []records.Read   `json:"reads,omitempty"` // oldest first
	Delays  []why.Delay      `json:"delays,omitempty"`
	Leaps   []why.Leap       `json:"leaps,omitempty"`
	// Since is the time back to which the node's connection records reach. Connections that ended
	// earlier are unknown.
	Since time.Time `json:"since"`
}

// find combines the answers of all nodes to q. The records are sorted newest first. The result
// missing names the nodes that did not answer in time, whose records are absent. Only a failure on
// this node is returned as an error.
func (r *connectionRecords) find(ctx context.Context, q recordQuery) (all keyRecords, missing []string, err error) {
	answers, missing, err := r.question.Ask(ctx, "", q)
	for _, a := range answers {
		all.Records, all.Reads = append(all.Records, a.Records...), append(all.Reads, a.Reads...)
		all.Delays, all.Leaps = append(all.Delays, a.Delays...), append(all.Leaps, a.Leaps...)
		if a.Since.After(all.Since) {
			all.Since = a.Since
		}
	}
	all.Records = newestRecords(all.Records, q.Limit)
	slices.SortStableFunc(all.Reads, func(a, b records.Read) int { return a.Time.Compare(b.Time) })
	return all, missing, err
}

func newestRecords(all []records.Record, limit int) []records.Record {
	slices.SortStableFunc(all, func(a, b records.Record) int { return cmp.Or(b.Began.Compare(a.Began), cmp.Compare(a.Node, b.Node)) })
	return all[:min(len(all), limit)]
}

// findLocal returns this node's records of a key, completed with the state of its open connections.
func (r *connectionRecords) findLocal(ctx context.Context, q recordQuery) ([]keyRecords, error) {
	open, err := findOpenConnections(ctx, r.search, q)
	if err != nil {
		return nil, err
	}
	answer := keyRecords{Since: time.Now().UTC()}
	if r.store != nil {
		isOpen := func(connection uint64) bool { return open.byID[connection] != nil }
		if answer.Records, answer.Since, err = r.store.Find(ctx, q.forStore(), isOpen); err != nil {
			return nil, fmt.Errorf("%w: %w", message.ErrUnavailable, err)
		}
	}
	if err := open.readConnectionsOf(ctx, answer.Records); err != nil {
		return nil, err
	}
	for i := range answer.Records {
		record := &answer.Records[i]
		current := open.byID[record.Connection]
		switch {
		case current != nil && record.Continue(current):
			delete(open.byID, current.Connection)
		// The search of the open connections stopped at maxConnectionPages before it found this
		// connection. Assume that the connection is still open.
		case open.isTruncated && open.lacks(record):
			record.Open, record.After = true, records.AfterUnknown
		}
	}
	// add the open connections for which no stored record was found
	for _, current := range open.byID {
		answer.Records = append(answer.Records, *current)
	}
	for i := range answer.Records {
		answer.Records[i].Node = r.self
	}
	answer.Records = newestRecords(answer.Records, q.Limit)
	if r.lastDelay != nil {
		answer.Delays = []why.Delay{r.lastDelay(q.Key)}
	}
	at, first, last := r.hub.LastLeap()
	answer.Leaps = []why.Leap{{Time: at, First: first, Last: last}}
	answer.Reads, err = r.findLocalReads(ctx, q)
	return []keyRecords{answer}, err
}

// findLocalReads returns this node's newest reads of the key's history, if q asks for them.
func (r *connectionRecords) findLocalReads(ctx context.Context, q recordQuery) ([]records.Read, error) {
	if !q.Reads || r.store == nil {
		return nil, nil
	}
	reads, err := r.store.FindReads(ctx, q.forStore())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", message.ErrUnavailable, err)
	}
	for i := range reads {
		reads[i].Node = r.self
	}
	return reads, nil
}

// openConnections collects the open connections that subscribe to a key. It fetches them in pages,
// newest first, because a key may have very many subscribers.
type openConnections struct {
	find  findFunc
	key   string
	user  string                     // "" for all users
	byID  map[uint64]*records.Record // indexed by Record.Connection
	after gateway.Place
	pages int // the number of full pages
	// no more pages are fetched: all connections were found, or maxConnectionPages was reached
	isComplete  bool
	isTruncated bool // the search hit maxConnectionPages
}

// findFunc is the type of gateway.Gateway.Find.
type findFunc func(context.Context, gateway.Search) ([]gateway.Connection, error)

// findOpenConnections fetches as many of the newest open connections as the answer to q can have.
func findOpenConnections(ctx context.Context, find findFunc, q recordQuery) (*openConnections, error) {
	o := &openConnections{find: find, key: q.Key, user: q.User, byID: make(map[uint64]*records.Record)}
	size := min(max(q.Limit, 1), gateway.MaxFound)
	err := o.readNextPage(ctx, size)
	// Connections that only watch the key have no record, but take places on the page.
	if err == nil && !o.isComplete && len(o.byID) < size && size < gateway.MaxFound {
		err = o.readNextPage(ctx, gateway.MaxFound)
	}
	return o, err
}

// maxConnectionPages is the maximum number of pages of open connections that are fetched for one
// key. Each page has up to gateway.MaxFound connections.
const maxConnectionPages = 20

// maxUserSearches is the number of records up to which a search for each of their users is cheaper
// than a further page.
const maxUserSearches = 128

// readConnectionsOf fetches the connections of the given records, as far as they are open.
func (o *openConnections) readConnectionsOf(ctx context.Context, all []records.Record) error {
	for i := range all {
		r := &all[i]
		// Pages are sorted by whole seconds, so many may come before a new connection of a crowd.
		if !o.isComplete && o.lacks(r) && o.user == "" && r.User != "" && len(all) <= maxUserSearches {
			if _, err := o.read(ctx, gateway.Search{User: r.User, Limit: len(all)}); err != nil {
				return err
			}
		}
		for !o.isComplete && o.lacks(r) {
			if err := o.readNextPage(ctx, gateway.MaxFound); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *openConnections) readNextPage(ctx context.Context, size int) error {
	found, err := o.read(ctx, gateway.Search{User: o.user, Limit: size, After: o.after})
	if err != nil {
		return err
	}
	if len(found) < size {
		o.isComplete = true
		return nil
	}
	if size == gateway.MaxFound {
		o.pages++
	}
	o.after = found[len(found)-1].Place
	o.isTruncated = o.pages == maxConnectionPages
	o.isComplete = o.isTruncated
	return nil
}

// read adds the newest subscribers of the key that match s to o.byID, and returns them.
func (o *openConnections) read(ctx context.Context, s gateway.Search) ([]gateway.Connection, error) {
	s.Key, s.Newest = o.key, true
	found, err := o.find(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", message.ErrUnavailable, err)
	}
	for i := range found {
		if r := &found[i].Record; r.Connection != 0 {
			o.byID[r.Connection] = r
		}
	}
	return found, nil
}

// lacks reports whether the connection of the record r may still be open, but is not among the open
// connections fetched so far.
func (o *openConnections) lacks(r *records.Record) bool {
	return o.byID[r.Connection] == nil && r.Connection != 0 && r.Refused == 0 && !r.IsKeyUncertain && r.Ended.IsZero() && r.KilledBefore.IsZero()
}

// Records returns the newest records of the connections that subscribed to key on any node, newest
// first and up to the given limit. It also returns the names of the nodes that did not answer.
func (a *Admin) Records(ctx context.Context, key string, limit int) (found []records.Record, missing []string, err error) {
	all, missing, err := a.records.find(ctx, recordQuery{Key: key, Limit: limit})
	return all.Records, missing, err
}
