package acme

import (
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"go.uber.org/zap/zapcore"

	"gopush/internal/base/outbound"
)

// maxRetryAfter limits the wait that a CA can ask for, so that one wrong header cannot let the
// certificate expire.
const maxRetryAfter = 24 * time.Hour

// lastRefusal records the CA's last response with an error status. It implements zapcore.Core,
// because certmagic reveals the status and the headers of responses only to its logger.
type lastRefusal struct {
	mu     sync.Mutex
	status int64
	header http.Header
}

func (*lastRefusal) Enabled(zapcore.Level) bool          { return true }
func (*lastRefusal) Sync() error                         { return nil }
func (r *lastRefusal) With([]zapcore.Field) zapcore.Core { return r }

func (r *lastRefusal) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	return checked.AddCore(entry, r)
}

func (r *lastRefusal) Write(_ zapcore.Entry, fields []zapcore.Field) error {
	var status int64
	var header http.Header
	for _, field := range fields {
		switch field.Key {
		case "status_code":
			status = field.Integer
		case "response_headers":
			header, _ = field.Interface.(http.Header)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if status >= http.StatusBadRequest {
		r.status, r.header = status, header
	}
	return nil
}

// retryAfter returns how long the CA has asked the node to wait, or 0.
func (r *lastRefusal) retryAfter() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return outbound.RetryAfter(r.header, maxRetryAfter)
}

// concernsAccount reports whether err means that the CA refuses the account (RFC 8555, section
// 7.3.6). A failed challenge has the same type of problem, but arrives with the status 200.
func (r *lastRefusal) concernsAccount(err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	problem, _ := errors.AsType[acme.Problem](err)
	return problem.Type == acme.ProblemTypeUnauthorized && (r.status == http.StatusUnauthorized || r.status == http.StatusForbidden)
}
