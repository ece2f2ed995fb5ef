package web

import (
	"context"
	"net/http"
	"net/url"

	"gopush/internal/auditlog"
	"gopush/internal/trust"
)

// Audit provides the audit log of all nodes.
type Audit interface {
	// Find returns up to limit entries, newest first. If key is not empty, it returns only the
	// entries for that key. The page starts behind the entry with the ID after, or at the newest
	// entry if after is empty.
	Find(ctx context.Context, key, after string, limit int) (AuditPage, error)
}

// AuditPage is the response to GET /v1/audit.
type AuditPage struct {
	Entries []AuditEntry `json:"entries"` // the newest first
	Next    string       `json:"next,omitempty"`
	Missing []string     `json:"missing"`
}

// AuditEntry is one action of an administrator.
type AuditEntry = auditlog.Entry

func (l *listener) handleAudit() {
	l.handle(auditPath, keyed, methods{http.MethodGet: l.v1(l.audit)})
}

func (l *listener) audit(_ http.ResponseWriter, r *http.Request) (any, error) {
	q, err := query(r, "key", "limit", "after")
	if err != nil {
		return nil, err
	}
	limit, err := pageLimit(q.Get("limit"))
	if err != nil {
		return nil, err
	}
	page, err := l.cfg.Audit.Find(r.Context(), q.Get("key"), q.Get("after"), limit)
	page.Entries, page.Missing = orEmpty(page.Entries), orEmpty(page.Missing)
	return page, err
}

// recorded wraps do so that the caller, the action and the key are written to the log and the audit
// log. The wrapper consumes the query parameter reason, so do does not see it.
func (l *listener) recorded(what string, do func(http.ResponseWriter, *http.Request) (any, error)) func(http.ResponseWriter, *http.Request) (any, error) {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		rest, err := withoutReason(r)
		if err != nil {
			return nil, err
		}
		found, err := do(w, rest)
		var keys []string
		if key := r.PathValue("key"); key != "" {
			keys = []string{key}
		}
		l.record(r, what, keys, found, err)
		return found, err
	}
}

// withoutReason validates the query parameter reason and returns r without it.
func withoutReason(r *http.Request) (*http.Request, error) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil || !q.Has("reason") {
		return r, nil // The handler reports a malformed query.
	}
	if len(q["reason"]) > 1 || len(q.Get("reason")) > auditlog.MaxReasonBytes {
		return nil, errParameter("reason is one text of at most %d bytes", auditlog.MaxReasonBytes)
	}
	q.Del("reason")
	rest, at := r.WithContext(r.Context()), *r.URL
	at.RawQuery = q.Encode()
	rest.URL = &at
	return rest, nil
}

// record writes a destructive request to the log and the audit log. It skips requests that were
// refused with a client error, because they had no effect.
func (l *listener) record(r *http.Request, what string, keys []string, result any, err error) {
	if err != nil {
		if problemOf(err).Status < http.StatusInternalServerError {
			return
		}
		result = err.Error()
	}
	by, address := l.administrator(r)
	q := r.URL.Query()
	action := auditlog.Action{By: by, Address: address, What: what, Keys: keys, Messages: q["id"], Reason: q.Get("reason"), Result: result}
	action.Log(l.cfg.Log)
	if l.cfg.Record != nil {
		l.cfg.Record(action)
	}
}

// administrator returns the name and the address under which the sender of r appears in the log.
func (l *listener) administrator(r *http.Request) (name, address string) {
	c := l.callerOf(r)
	if key, _ := l.cfg.Settings().apiKey(&c); key != nil {
		name = key.Name
	}
	return trust.Administrator(name, c.from), c.peer
}
