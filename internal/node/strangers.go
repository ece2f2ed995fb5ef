package node

import (
	"log/slog"
	"sync/atomic"
	"time"

	"gopush/internal/admin/health"
	"gopush/internal/base/pace"
)

const (
	strangersRisk   = `it refuses the clients that a proxy forwards without a token, because with auth = "none" everybody who reaches the proxy could read the messages`
	strangersAdvice = `Set auth = "token" and give the clients tokens, or set public_without_auth = true if everybody may read the messages.`

	// strangersReportedFor is how long the status has the problem after the last refusal.
	strangersReportedFor = time.Hour
)

// strangers tells the operator that an open node refuses the clients of a proxy. Such a node looks
// healthy, and some protocols cannot tell the client why.
type strangers struct {
	log         *slog.Logger
	throttle    pace.Throttle
	first, last atomic.Int64 // the times of refusals in Unix seconds, or 0
}

func (s *strangers) noteRefusal() {
	now := time.Now().Unix()
	s.first.CompareAndSwap(0, now)
	s.last.Store(now)
	if s.throttle.Allow(time.Minute) {
		s.log.Warn("the node refuses forwarded clients", "cause", strangersRisk, "advice", strangersAdvice)
	}
}

func (s *strangers) risks() []health.Problem {
	if time.Since(time.Unix(s.last.Load(), 0)) > strangersReportedFor {
		return nil
	}
	return []health.Problem{health.RiskySetting(time.Unix(s.first.Load(), 0), "auth", strangersRisk, strangersAdvice)}
}
