package web

import (
	"cmp"
	"net/http"
	"net/url"

	"gopush/internal/access/auditlog"
	"gopush/internal/base/trust"
	"gopush/internal/message"
)

// Audited may be returned by the JSON function of a Route with an Audit action, to choose the
// contents of the audit log entry. By default, the entry has the key and the user that the request
// names, and the response.
type Audited struct {
	Response any      // the value that is sent to the caller
	User     string   // the affected user, if the request does not name one
	Keys     []string // the affected keys
	Result   any      // the value that is written to the audit log in place of Response
}

// withAudit wraps a handler function so that the caller, the action and the key are written to the
// log and the audit log. The wrapper removes the query parameter "reason" from the request that it
// passes on.
func (l *listener) withAudit(action string, handle func(http.ResponseWriter, *http.Request) (any, error)) func(http.ResponseWriter, *http.Request) (any, error) {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		rest, err := withoutReason(r)
		if err != nil {
			return nil, err
		}
		var versions []int64
		found, err := handle(w, rest.WithContext(auditlog.WithVersions(rest.Context(), &versions)))
		entry := auditlog.Action{Name: action, Result: found}
		if key := r.PathValue("key"); key != "" {
			entry.Keys = []string{key}
		}
		if a, ok := found.(Audited); ok {
			found = a.Response
			entry.User, entry.Keys, entry.Result = a.User, a.Keys, a.Result
		}
		l.writeAudit(r, entry, err, versions...)
		return found, err
	}
}

// withoutReason validates the query parameter "reason" and returns r without that parameter.
func withoutReason(r *http.Request) (*http.Request, error) {
	q, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil || !q.Has("reason") {
		return r, nil // The handler reports a malformed query.
	}
	if err := checkReason(q); err != nil {
		return nil, err
	}
	q.Del("reason")
	rest, at := r.WithContext(r.Context()), *r.URL
	at.RawQuery = q.Encode()
	rest.URL = &at
	return rest, nil
}

func checkReason(q url.Values) error {
	if len(q["reason"]) > 1 || len(q.Get("reason")) > auditlog.MaxReasonBytes {
		return BadParameter("reason is one text of at most %d bytes", auditlog.MaxReasonBytes)
	}
	return nil
}

// writeAudit writes an administrator's request to the log and the audit log. It adds to the entry
// what r says: the caller, the user, the messages and the reason. It skips requests that were
// refused with a client error, because they had no effect. The entry lists the given versions
// after the messages that the request names.
func (l *listener) writeAudit(r *http.Request, entry auditlog.Action, err error, versions ...int64) {
	if err != nil {
		if toError(err).Status < http.StatusInternalServerError {
			return
		}
		entry.Result = err.Error()
	}
	q := r.URL.Query()
	entry.By, entry.Address = l.identifyAdministrator(r)
	entry.User = cmp.Or(entry.User, r.PathValue("user"), q.Get("user"))
	entry.Messages, entry.Reason = q["id"], q.Get("reason")
	for _, id := range versions {
		entry.Messages = append(entry.Messages, message.FormatID(id))
	}
	entry.Log(l.cfg.Log)
	if l.cfg.RecordAction != nil {
		l.cfg.RecordAction(entry)
	}
}

// identifyAdministrator returns the name and the address under which the sender of r appears in the
// log.
func (l *listener) identifyAdministrator(r *http.Request) (name, address string) {
	c := l.identifyCaller(r)
	if key, _ := l.cfg.Settings().findAPIKey(&c); key != nil {
		name = key.Name
	}
	return trust.AdministratorName(name, c.from), c.peer
}
