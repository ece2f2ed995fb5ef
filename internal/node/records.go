package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/auth"
	"gopush/internal/cluster"
	"gopush/internal/config"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/protocol/centrifuge"
	"gopush/internal/records"
)

// connectionRecords collects the connection records of a key from all nodes.
type connectionRecords struct {
	self    string // name of this node
	gateway *gateway.Gateway
	store   *records.Store // nil if records_keep = 0
	ofKey   cluster.Question[recordQuery, keyRecords]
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

// openRecords opens this node's record store, and adds a task that runs and finally closes it. Call
// it before the gateway is created.
func (n *Node) openRecords(cfg *config.Config) {
	if cfg.RecordsKeep == 0 {
		return
	}
	rc := records.Config{
		Keep: time.Duration(cfg.RecordsKeep), MaxBytes: int64(cfg.RecordsMaxBytes), MinFreeBytes: int64(cfg.MinFreeBytes),
		Detail: refusalDetail, FS: n.faults.disk(), Log: log(n.log, "records"),
	}
	if cfg.Store != "memory" {
		rc.Dir = filepath.Join(cfg.Data, "records")
	}
	n.recorded = records.Open(rc)
	n.tasks = append(n.tasks, n.recorded.Run)
	counter := func(name, help string, value func() int64) {
		n.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value()) }))
	}
	counter("gopush_connection_records_total", "Connection records written for gopush why. Most connections produce two records.", n.recorded.Stats.Written.Load)
	counter("gopush_connection_records_dropped_total",
		"Connection records that were not written, because more than 5,000 arrived per second or the disk was nearly full. gopush why may not know about these connections.",
		n.recorded.Stats.Dropped.Load)
}

// refusalDetail returns the specific reason for a refusal caused by err, or "" if there is none.
func refusalDetail(err error) string {
	for _, detail := range []struct {
		cause  error
		reason string
	}{
		{auth.ErrWithdrawn, records.TokenWithdrawn}, // before ErrExpired, which it wraps
		{auth.ErrExpired, records.TokenExpired},
		{auth.ErrMalformed, records.TokenMalformed},
		{auth.ErrNoKey, records.TokenNoKey},
		{auth.ErrSignature, records.TokenSignature},
		{auth.ErrAudience, records.TokenAudience},
		{auth.ErrIssuer, records.TokenIssuer},
		{auth.ErrTooEarly, records.TokenTooEarly},
		{auth.ErrKind, records.TokenWrongKind},
		{auth.ErrOtherKey, records.TokenOtherKey},
		{auth.ErrOtherUser, records.TokenOtherUser},
		{auth.ErrKeySet, records.KeySetUnavailable},
		{centrifuge.ErrRules, records.NotAllowed},
	} {
		if errors.Is(err, detail.cause) {
			return detail.reason
		}
	}
	return ""
}

// serveRecords registers the handler for other nodes' queries for records. Call it before the
// cluster and the gateway run.
func (n *Node) serveRecords() {
	r := &connectionRecords{self: nodeName(n.cfg.Load()), gateway: n.gateway, store: n.recorded}
	r.ofKey = cluster.NewQuestion(n.cluster, nodeName(n.cfg.Load()), "records", r.own)
	n.records = r
}

// recordsOf returns up to limit records of the connections that subscribed to key on any node,
// newest first. Connections that ended before since are no longer recorded. The nodes in missing
// did not answer in time, so their records are absent. Only a failure on this node is returned as
// an error.
func (n *Node) recordsOf(ctx context.Context, key string, limit int) (found []records.Record, since time.Time, missing []string, err error) {
	answers, missing, err := n.records.ofKey.Ask(ctx, "", recordQuery{key, limit})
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
