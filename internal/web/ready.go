package web

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// Check is one condition that /readyz evaluates.
type Check struct {
	Name string
	Err  func() error // returns nil if the condition holds, and otherwise the reason
	// Summary replaces the reason for callers who may not see it. The default says "failing".
	Summary string
}

// AnyFails reports whether any of the checks fails.
func AnyFails(checks []Check) bool {
	return slices.ContainsFunc(checks, func(c Check) bool { return c.Err() != nil })
}

// lineJoiner joins the lines of an error, such as a list of mistakes in the configuration.
var lineJoiner = strings.NewReplacer(":\n  ", ": ", "\n  ", "; ", "\n", "; ")

// appendFailures appends a line for each failing check. It includes the reason only if detailed is
// set, because the reason may contain addresses.
func appendFailures(dst []byte, checks []Check, detailed bool) []byte {
	for _, c := range checks {
		err := c.Err()
		switch {
		case err == nil:
		case detailed:
			dst = fmt.Appendf(dst, "%s: %s\n", c.Name, lineJoiner.Replace(err.Error()))
		default:
			dst = fmt.Appendf(dst, "%s: %s\n", c.Name, cmp.Or(c.Summary, textHidden))
		}
	}
	return dst
}

const (
	textOK = "ok\n"
	// textNotReady and textHidden must not contain "ok", because some health checkers search for
	// that string.
	textNotReady = "not ready\n"
	textHidden   = "failing; ask with an API key for the reason"
)

// serveLive serves /livez, which succeeds as long as the process can respond.
func serveLive(w http.ResponseWriter, _ *http.Request) {
	send(w, http.StatusOK, textContentType, []byte(textOK))
}

// servePublicReady serves /readyz on a public listener, where it never gives a reason.
func (l *listener) servePublicReady(w http.ResponseWriter, _ *http.Request) {
	if AnyFails(l.cfg.ReadyChecks) {
		send(w, http.StatusServiceUnavailable, textContentType, []byte(textNotReady))
		return
	}
	send(w, http.StatusOK, textContentType, []byte(textOK))
}

// serveReady serves /readyz, which tells a load balancer whether to send clients to this node:
//
//	200  "ok", then a line for each problem that all nodes share
//	503  a line for each reason why this node is not ready, then the shared problems
//
// Anyone may ask, but only local programs and callers with an API key get the reasons.
//
// With the query ?quiet, the body is exactly "ok" or "not ready". This is for health checkers that
// compare the body: a line about a shared problem would make them drop all nodes at once.
func (l *listener) serveReady(w http.ResponseWriter, r *http.Request) {
	status, body := http.StatusOK, []byte(textOK)
	detailed := l.checkAccess(l.identifyCaller(r), monitorAccess) == nil
	reasons := appendFailures(nil, l.cfg.ReadyChecks, detailed)
	if reasons != nil {
		status, body = http.StatusServiceUnavailable, reasons
	}
	switch {
	case !r.URL.Query().Has("quiet"):
		body = appendFailures(body, l.cfg.SharedChecks, detailed)
	case reasons != nil:
		body = []byte(textNotReady)
	}
	send(w, status, textContentType, body)
}
