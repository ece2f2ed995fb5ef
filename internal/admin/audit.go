package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"gopush/internal/access/auditlog"
	"gopush/internal/access/auth"
	"gopush/internal/peers"
	"gopush/internal/web"
)

// auditReader queries the audit logs of all nodes. Each node keeps its own log.
type auditReader struct {
	question peers.Question[auditQuery, auditlog.Entry]
}

func newAuditReader(cfg *Config) *auditReader {
	return &auditReader{peers.NewQuestion(cfg.Nodes, "audit", func(_ context.Context, q auditQuery) ([]auditlog.Entry, error) {
		return cfg.Journal.Find(auditlog.Query{Key: q.Key, User: q.User, OwnersOf: cfg.Access().ReservedFor, After: q.After, Limit: q.Limit})
	})}
}

func (a *auditReader) routes() []web.Route {
	return []web.Route{{Pattern: "GET /v1/audit", Right: auth.Read, JSON: a.serveList}}
}

// AuditPage is the response to GET /v1/audit.
type AuditPage struct {
	Entries []auditlog.Entry `json:"entries"` // newest entry first
	Next    string           `json:"next,omitempty"`
	Missing []string         `json:"missing"`
}

// auditQuery is an auditlog.Query in a request to a node.
type auditQuery struct {
	Key   string `json:"key,omitempty"`
	User  string `json:"user,omitempty"`
	After string `json:"after,omitempty"`
	Limit int    `json:"limit"`
}

func (a *auditReader) serveList(r *http.Request) (any, error) {
	q, err := web.ParseQuery(r, "key", "user", "limit", "after")
	if err != nil {
		return nil, err
	}
	limit, err := parsePageLimit(q.Get("limit"))
	if err != nil {
		return nil, err
	}
	entries, missing, err := a.find(r.Context(), auditQuery{Key: q.Get("key"), User: q.Get("user"), After: q.Get("after"), Limit: limit + 1})
	if errors.Is(err, auditlog.ErrID) {
		return nil, errBadCursor
	}
	page := AuditPage{Entries: orEmpty(entries), Missing: orEmpty(missing)}
	if len(entries) > limit {
		page.Entries, page.Next = entries[:limit], entries[limit-1].ID
	}
	return page, err
}

// maxAuditEntries is the number of audit log entries of a key that are searched for deletions and
// disconnects.
const maxAuditEntries = 1000

// findDeletions returns the audit log entries about deleted messages of key, newest first, and the
// names of the nodes that did not answer. An entry that lists message IDs deleted only those
// messages.
func (a *auditReader) findDeletions(ctx context.Context, key string) (found []auditlog.Entry, missing []string, err error) {
	found, missing, err = a.find(ctx, auditQuery{Key: key, Limit: maxAuditEntries})
	deleteActions := []string{"delete messages", "del", "unlink", "xdel", "xtrim"}
	return slices.DeleteFunc(found, func(e auditlog.Entry) bool { return !slices.Contains(deleteActions, e.Action) }), missing, err
}

// find returns the entries of all nodes, newest first. It removes duplicates, which occur when
// nodes share a data directory.
func (a *auditReader) find(ctx context.Context, q auditQuery) (found []auditlog.Entry, missing []string, err error) {
	found, missing, err = a.question.Ask(ctx, "", q)
	slices.SortFunc(found, func(a, b auditlog.Entry) int { return a.Compare(&b) })
	return slices.CompactFunc(found, func(a, b auditlog.Entry) bool { return a.ID == b.ID }), missing, err
}
