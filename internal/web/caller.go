package web

import (
	"net/http"
	"strings"

	"gopush/internal/access/auditlog"
)

// Caller is the sender of a request to a Route's Serve function. A route needs it if one request
// can hold several commands, each with its own right and its own entry in the audit log.
type Caller struct {
	listener *listener
	request  *http.Request
	caller   caller
}

type callerKey struct{}

// CallerOf returns the sender of r, which must have been passed to a Route's Serve function.
func CallerOf(r *http.Request) *Caller { return r.Context().Value(callerKey{}).(*Caller) }

// CheckRight returns an *Error if the caller does not have the given right for all keys.
func (c *Caller) CheckRight(right string) error {
	asking := c.caller
	asking.right, asking.scope = right, allKeys
	return c.listener.checkAccess(asking, apiKeyAccess)
}

// CheckReason returns an *Error if the query parameter "reason" is repeated or too long.
func (c *Caller) CheckReason() error { return checkReason(c.request.URL.Query()) }

// Audit writes a destructive action of the caller to the log and the audit log. The user and the
// key that the action concerns may be empty. For a DELETE request, the entry includes the query
// parameter "reason", so the route must call CheckReason before it acts.
func (c *Caller) Audit(action, user, key string, result any) {
	entry := auditlog.Action{Name: action, User: user, Result: result}
	if key != "" {
		entry.Keys = []string{key}
	}
	if c.request.Method == http.MethodDelete {
		entry.Reason = c.request.URL.Query().Get("reason")
	}
	entry.By, entry.Address = c.listener.identifyAdministrator(c.request)
	entry.Log(c.listener.cfg.Log)
	if record := c.listener.cfg.RecordAction; record != nil {
		record(entry)
	}
}

// ReadBody returns the body of the request, which may be as large as that of POST /v1/push. The
// error is an *Error.
func (c *Caller) ReadBody(w http.ResponseWriter) ([]byte, error) {
	if err := checkNoEncoding(c.request); err != nil {
		return nil, err
	}
	return readBody(w, c.request, "the limit for a request with several messages", c.listener.cfg.Settings().maxBatchBytes())
}

// centrifugoAPIKey returns the API key that r carries in one of the two ways that only Centrifugo's
// backend libraries use, or "". It looks at the query only if allowsQuery is true.
func centrifugoAPIKey(r *http.Request, allowsQuery bool) string {
	if scheme, secret, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "apikey") {
		return strings.TrimSpace(secret)
	}
	if !allowsQuery {
		return ""
	}
	return r.URL.Query().Get("api_key")
}
