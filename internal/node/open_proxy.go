package node

import (
	"net/http"
	"time"

	"gopush/internal/admin/health"
)

// proxyRisks returns a problem if a proxy forwards clients that may read without a token, and logs
// the problem when it begins. The node keeps serving, because the proxy may authenticate them.
func (m *monitor) proxyRisks() []health.Problem {
	const risk = "clients behind a proxy can read messages without a token"
	const advice = "Set auth = token, or set public_without_auth = true if that is intended."
	cfg := m.settings.config()
	hasProxy := len(cfg.TrustedProxies) > 0 || m.gateway.Stats.HasSeenProxy.Load()
	if cfg.Auth != "none" || cfg.PublicWithoutAuth || !hasProxy || !m.settings.access().AdmitsAnonymousReaders() {
		m.openSince.Store(nil)
		return nil
	}
	since := m.openSince.Load()
	if since == nil {
		since = new(time.Now())
		m.openSince.Store(since)
		partLogger(m.settings.log, "web").Warn(risk, "advice", advice)
	}
	return []health.Problem{health.RiskySetting(*since, "auth", risk, advice)}
}

// noteProxies wraps the handler of a public listener, so that forwarded requests are noticed.
func (n *Node) noteProxies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n.gateway.Stats.NoteProxy(r.Header)
		next.ServeHTTP(w, r)
	})
}
