package node

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/config"
	"gopush/internal/gateway"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// openRecords opens the store in which this node records what happened to its connections, for
// gopush why. A task runs and finally closes that store. The result is nil if records_keep is 0.
func (n *keyspace) openRecords(cfg *config.Config) *records.Store {
	if cfg.RecordsKeep == 0 {
		return nil
	}
	rc := records.Config{
		Retention:    time.Duration(cfg.RecordsKeep),
		MaxBytes:     int64(cfg.RecordsMaxBytes),
		MinFreeBytes: int64(cfg.MinFreeBytes),
		Detail:       n.refusalReason,
		FS:           n.faults.disk(),
		Log:          partLogger(n.log, "records"),
	}
	if n.storage.traits.Durable {
		rc.Dir = filepath.Join(cfg.Data, "records")
	}
	s := records.Open(rc)
	n.undo = append(n.undo, func() { s.Close() })
	n.tasks = append(n.tasks, s.Run)
	counter := func(name, help string, value func() int64) {
		n.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(value()) }))
	}
	counter("gopush_connection_records_total", "Connection records written for gopush why. Most connections produce two records.", s.Stats.Written.Load)
	counter("gopush_connection_records_dropped_total",
		"Connection records that were not written, because more than 5,000 arrived per second or the disk was nearly full. gopush why may not know about these connections.",
		s.Stats.Dropped.Load)
	return s
}

// recordRedisRefusal records that a namespace or the subscribe hook has refused a Redis client. The
// gateway does not see these refusals. The address of the client is not known.
func (n *core) recordRedisRefusal(key, user string, err error) {
	if n.records != nil {
		n.records.Refuse(&records.Refusal{
			Key:      key,
			Protocol: "redis",
			User:     user,
			Reason:   gateway.TokenRefused.String(),
			Err:      err,
		})
	}
}

// refusalReason returns the specific reason for a refusal, or "". Namespaces and the setting rules
// refuse with the same error, so it looks up which of the two applies.
func (n *process) refusalReason(r records.Refusal) string {
	if r.Err == message.ErrToken {
		r.Err = n.settings.access().TokenRefusal(r.Key, r.User)
	}
	reason := refusalDetail(r.Err)
	if reason != records.NotAllowed {
		return reason
	}
	p := n.settings.namespaces().For(r.Key)
	if r.Protocol == "centrifuge" && (p.Subscribe.Class == namespace.Unset || p.WithRules.Subscribe != p.Subscribe) {
		return records.NotAllowed
	}
	return records.NamespaceRefused
}

// refusalDetail returns the reason to put in a connection record when a client was refused with
// err. It returns "" if err has no specific reason.
func refusalDetail(err error) string {
	for _, detail := range []struct {
		cause  error
		reason string
	}{
		// must come before ErrExpired, because ErrWithdrawn wraps it
		{auth.ErrWithdrawn, records.TokenWithdrawn},
		{auth.ErrExpired, records.TokenExpired},
		{auth.ErrMalformed, records.TokenMalformed},
		{auth.ErrNoKey, records.TokenNoKey},
		{auth.ErrSignature, records.TokenSignature},
		{auth.ErrAudience, records.TokenAudience},
		{auth.ErrIssuer, records.TokenIssuer},
		{auth.ErrTooEarly, records.TokenTooEarly},
		{auth.ErrKind, records.TokenWrongKind},
		{auth.ErrOtherKey, records.TokenOtherKey},
		{auth.ErrOtherUser, records.TokenOtherUser},
		{auth.ErrNoUser, records.TokenNoUser},
		{auth.ErrAnonymousJWT, records.TokenNoUser},
		{auth.ErrOtherOwner, records.OtherOwner},
		{auth.ErrKeySet, records.KeySetUnavailable},
		{auth.ErrNotAllowed, records.NotAllowed},
		{auth.ErrRevoked, records.UserRevoked},
		{hooks.ErrRefused, records.BackendRefused},
		{hooks.ErrFailed, records.BackendFailed},
	} {
		if errors.Is(err, detail.cause) {
			return detail.reason
		}
	}
	return ""
}
