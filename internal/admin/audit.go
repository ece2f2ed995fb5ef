package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"gopush/internal/auditlog"
	"gopush/internal/auth"
	"gopush/internal/cluster"
	"gopush/internal/web"
)

// audit queries the audit logs of all nodes. Each node keeps its own log.
type audit struct {
	list cluster.Question[auditQuery, auditlog.Entry]
}

func newAudit(cfg *Config) *audit {
	return &audit{cluster.NewQuestion(cfg.Cluster, cfg.Name, "audit", func(_ context.Context, q auditQuery) ([]auditlog.Entry, error) {
		return cfg.Journal.Find(q.Key, q.After, q.Limit)
	})}
}

func (a *audit) routes() []web.Route {
	return []web.Route{{Pattern: "GET /v1/audit", Right: auth.Read, JSON: a.serveList}}
}

// AuditPage is the response to GET /v1/audit.
type AuditPage struct {
	Entries []auditlog.Entry `json:"entries"` // the newest first
	Next    string           `json:"next,omitempty"`
	Missing []string         `json:"missing"`
}

// auditQuery holds the arguments of auditlog.Journal.Find for a request to a node.
type auditQuery struct {
	Key   string `json:"key,omitempty"`
	After string `json:"after,omitempty"`
	Limit int    `json:"limit"`
}

func (a *audit) serveList(r *http.Request) (any, error) {
	q, err := web.ParseQuery(r, "key", "limit", "after")
	if err != nil {
		return nil, err
	}
	limit, err := pageLimit(q.Get("limit"))
	if err != nil {
		return nil, err
	}
	entries, missing, err := a.find(r.Context(), auditQuery{Key: q.Get("key"), After: q.Get("after"), Limit: limit + 1})
	if errors.Is(err, auditlog.ErrID) {
		return nil, ErrAfter
	}
	page := AuditPage{Entries: orEmpty(entries), Missing: orEmpty(missing)}
	if len(entries) > limit {
		page.Entries, page.Next = entries[:limit], entries[limit-1].ID
	}
	return page, err
}

// deletionsKept is the number of audit log entries of a key that are searched for deletions and
// disconnects.
const deletionsKept = 1000

// deletions returns the audit log entries about deleted messages of key, newest first, and the
// names of the nodes that did not answer. An entry that lists message IDs deleted only those
// messages.
func (a *audit) deletions(ctx context.Context, key string) (found []auditlog.Entry, missing []string, err error) {
	found, missing, err = a.find(ctx, auditQuery{Key: key, Limit: deletionsKept})
	deleting := []string{"delete messages", "del", "unlink", "xdel", "xtrim"}
	return slices.DeleteFunc(found, func(e auditlog.Entry) bool { return !slices.Contains(deleting, e.Action) }), missing, err
}

// find returns the entries of all nodes, newest first. It removes duplicates, which occur when
// nodes share a data directory.
func (a *audit) find(ctx context.Context, q auditQuery) (found []auditlog.Entry, missing []string, err error) {
	found, missing, err = a.list.Ask(ctx, "", q)
	slices.SortFunc(found, func(a, b auditlog.Entry) int { return a.Compare(&b) })
	return slices.CompactFunc(found, func(a, b auditlog.Entry) bool { return a.ID == b.ID }), missing, err
}
