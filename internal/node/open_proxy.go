package node

import (
	"log/slog"
	"net/http"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/admin/health"
	"gopush/internal/gateway"
)

// proxyWatch warns if a proxy forwards clients to a node that lets them read without a token. The
// check of the settings cannot see that, because such a node listens only on loopback. The node
// keeps serving, because the proxy may authenticate the clients.
type proxyWatch struct {
	settings *settings
	gateway  *gateway.Gateway
	access   func() *auth.Access
	log      *slog.Logger
	since    time.Time // when the risk was noticed, or zero; only the health check uses it
}

// risks returns the problem for the status, if there is one. It logs the problem when it begins.
func (p *proxyWatch) risks() []health.Problem {
	const (
		risk   = "clients behind a proxy can read messages without a token"
		advice = "Set auth = token, or set public_without_auth = true if that is intended."
	)
	cfg := p.settings.config()
	hasProxy := len(cfg.TrustedProxies) > 0 || p.gateway.Stats.HasSeenProxy.Load()
	if cfg.Auth != "none" || cfg.PublicWithoutAuth || !hasProxy || !p.access().AdmitsAnonymousReaders() {
		p.since = time.Time{}
		return nil
	}
	if p.since.IsZero() {
		p.since = time.Now()
		p.log.Warn(risk, "advice", advice)
	}
	return []health.Problem{health.RiskySetting(p.since, "auth", risk, advice)}
}

// wrap returns a handler for a public listener that notices forwarded requests.
func (p *proxyWatch) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.gateway.Stats.NoteProxy(r.Header)
		next.ServeHTTP(w, r)
	})
}
