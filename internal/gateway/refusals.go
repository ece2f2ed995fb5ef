package gateway

import (
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/base/trust"
)

// refusalLogInterval is the shortest time between two log lines about one kind of refusal.
const refusalLogInterval = time.Minute

// refusalAdvice returns the cause of a refusal and the setting that changes it. It returns "" for
// refusals that an operator cannot or need not prevent.
func refusalAdvice(why Reason) string {
	switch why {
	case TooLong:
		return "the request headers are longer than max_head_bytes; large cookies are the usual cause"
	case Memory:
		return "HTTP/2 streams or large request headers take more than their share of max_memory_bytes"
	case OriginRefused:
		return "the origin of the web page is not in allowed_origins"
	case BadHandshake:
		return "the request is not a valid WebSocket handshake; a proxy must forward the headers Upgrade and Connection"
	case BadProxyHeader:
		return "a proxy in trusted_proxies did not name its client correctly; see also proxy_protocol"
	case MaxConnections:
		return "the node has max_connections connections"
	case AddressLimit:
		return "the address has max_connections_per_address connections; a proxy belongs in trusted_proxies"
	case UserLimit:
		return "the user has max_connections_per_user connections to this node"
	case AddressRate:
		return "the address connects more often than max_handshakes_per_address; a proxy belongs in trusted_proxies"
	}
	return ""
}

// refusalLog is the shared part that tells the operator why a client could not connect, because a
// web page sees only close code 1006 or a network error.
type refusalLog struct {
	log       *slog.Logger
	throttles [numReasons]pace.Throttle
	last      [numReasons]atomic.Int64 // the time of the last refusal, in Unix seconds
}

// Log logs a refusal. Any client can cause refusals, so each reason is logged at most once in
// refusalLogInterval.
func (rl *refusalLog) Log(why Reason, peer string, attrs ...any) {
	rl.last[why].Store(time.Now().Unix())
	if advice := refusalAdvice(why); advice != "" && rl.throttles[why].Allow(refusalLogInterval) {
		rl.log.Warn("client refused", append([]any{"reason", why.String(), "cause", advice, "peer", peer}, attrs...)...)
	}
}

// CheckLimits returns an error that names the limits which have turned clients away in the last
// minute. It leaves out max_connections, because the number of open connections already shows
// whether that limit is reached.
func (g *Gateway) CheckLimits() error {
	var causes []string
	if g.IsHTTP2Full() {
		causes = append(causes, "HTTP/2 has nearly used up its share of max_memory_bytes, so new clients get HTTP/1.1")
	}
	for _, why := range []Reason{Memory, AddressLimit, AddressRate} {
		if time.Since(time.Unix(g.refusals.last[why].Load(), 0)) < time.Minute {
			causes = append(causes, refusalAdvice(why))
		}
	}
	if len(causes) == 0 {
		return nil
	}
	return errors.New(strings.Join(causes, ". Also, "))
}

// LogRequest logs the refusal of the request r, with its Origin header if that is the cause.
func (rl *refusalLog) LogRequest(why Reason, peer string, r *http.Request) {
	if why != OriginRefused {
		rl.Log(why, peer)
		return
	}
	const longest = 200 // The client chooses the header, so limit its length in the log.
	origin := r.Header.Get("Origin")
	rl.Log(why, peer, "origin", origin[:min(len(origin), longest)])
}

// LogRefusedOrigin logs that the web page which sent r is not allowed to use a public listener.
func (g *Gateway) LogRefusedOrigin(r *http.Request) {
	g.refusals.LogRequest(OriginRefused, r.RemoteAddr, r)
}

// CheckOrigin returns a *Refusal if r comes from a web page that is not allowed to use a public
// listener.
func (g *Gateway) CheckOrigin(r *http.Request) error {
	if g.cfg.allowsOrigin(r, func() trust.Caller { return trust.FromContext(r.Context()) }) {
		return nil
	}
	g.LogRefusedOrigin(r)
	return errOrigin
}
