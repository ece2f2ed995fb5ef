package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/base/trust"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/wire"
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
	// These limit the log lines about refused tokens and about other mistakes of clients.
	tokens, mistakes pace.Causes
}

// Log logs a refusal. Any client can cause refusals, so each reason is logged at most once in
// refusalLogInterval.
func (rl *refusalLog) Log(why Reason, peer string, attrs ...any) {
	rl.last[why].Store(time.Now().Unix())
	if advice := refusalAdvice(why); advice != "" && rl.throttles[why].Allow(refusalLogInterval) {
		rl.log.Warn("client refused", append([]any{"reason", why.String(), "cause", advice, "peer", peer}, attrs...)...)
	}
}

// LogToken logs why a token was refused, because the client is not told. It ignores refusals for
// other reasons. The line is no warning, because tokens also expire in a correct app.
func (rl *refusalLog) LogToken(r *records.Refusal) {
	if !isRefusal(r.Err) {
		return
	}
	cause := r.Err.Error()
	if r.Err == message.ErrToken || errors.Is(r.Err, message.ErrUnknownKey) {
		cause = "the token is not registered for this key"
		if r.Token == "" {
			cause = "the client sent no token"
		}
	}
	if !rl.tokens.Allow(r.Protocol + cause) {
		return
	}
	attrs := []any{"reason", r.Reason, "cause", fmt.Sprintf("%.300s", cause), "protocol", r.Protocol, "key", shortenKey(r.Key)}
	if r.Address.IsValid() {
		attrs = append(attrs, "peer", r.Address)
	}
	rl.log.Info("client refused", attrs...)
}

// LogMistake logs a mistake of a client's author that the reply does not explain. The line is no
// warning, because port scanners and devices that lose their network cause it too.
func (rl *refusalLog) LogMistake(cause, peer string, attrs ...any) {
	if rl.mistakes.Allow(cause) {
		rl.log.Info("mistake of a client", append([]any{"cause", fmt.Sprintf("%.300s", cause), "peer", peer}, attrs...)...)
	}
}

// LogMistake logs a mistake of the client's author, at a limited rate; see pace.Causes. The key may
// be empty, and the cause must not contain a token.
func (s Session) LogMistake(key, cause string) {
	s.l.g.refusals.LogMistake(cause, s.Peer(), "key", shortenKey(cmp.Or(key, s.l.firstKey(s.c))))
}

// longWord matches a part of a key that is long enough to be a token.
var longWord = regexp.MustCompile(`([\w.+/=-]{10})[\w.+/=-]{12,}`)

// shortenKey returns key for the log. A client may have sent its token in the place of the key.
func shortenKey(key string) string {
	return longWord.ReplaceAllString(fmt.Sprintf("%.255s", key), "$1...")
}

// LogParameter is like LogMistake, but logs a warning if the client loses messages without a
// notice.
func (rl *refusalLog) LogParameter(m wire.Mistake, peer string) {
	if !m.LosesMessages {
		rl.LogMistake(m.Text, peer)
	} else if rl.mistakes.Allow(m.Text) {
		rl.log.Warn("mistake of a client", "cause", m.Text, "peer", peer)
	}
}

// LogIgnoredParameters logs the parameters of r, a request that subscribes, which have no effect.
func (g *Gateway) LogIgnoredParameters(r *http.Request) {
	for _, mistake := range wire.QueryMistakes(r.URL) {
		g.refusals.LogParameter(mistake, g.ClientOf(r).String())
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
	if g.tls.HasEvictedClients() {
		causes = append(causes, "stalled TLS handshakes were closed because other clients waited; handshakes may use a quarter of max_memory_bytes")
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
	return refuseOrigin(r)
}
