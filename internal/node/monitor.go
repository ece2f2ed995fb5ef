package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/access/hooks"
	"gopush/internal/access/quota"
	"gopush/internal/admin"
	"gopush/internal/admin/health"
	"gopush/internal/channel"
	"gopush/internal/config/certs"
	"gopush/internal/feature/erasure"
	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify/send"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/outbox"
	"gopush/internal/feature/schedule"
	"gopush/internal/gateway"
	"gopush/internal/protocol/pusher"
	"gopush/internal/protocol/sse"
	"gopush/internal/web"
)

// monitor reads the state of the other parts for /readyz and for the health checks of package
// admin.
type monitor struct {
	started  time.Time
	settings *settings
	sockets  *sockets
	certs    *certs.Set
	acme     acmeDomains
	storage  *storage
	hub      *channel.Hub
	member   *membership // nil on a single node
	jwt      *jwtKeys
	gateway  *gateway.Gateway
	drain    *drain
	events   *backendEvents
	wake     *wake.Stats
	schedule *schedule.Stats
	sender   *send.Service
	jobs     *jobs.Runner
	erasure  *erasure.Service
	outbox   *outbox.Stats
	quota    *quota.Limiter
	hooks    *hooks.Client
	pusher   *pusher.Webhooks
	crowd    *sse.Crowd

	strangers   *strangers
	checkLimits func() error
	droppedLog  *atomic.Int64 // counts the lines that the log has lost
}

func (n *features) newMonitor(webhooks *pusher.Webhooks, erasure *erasure.Service, crowd *sse.Crowd) *monitor {
	return &monitor{
		started:     n.started,
		settings:    n.settings,
		sockets:     &n.sockets,
		certs:       n.certs,
		acme:        n.acme,
		storage:     n.storage,
		hub:         n.hub,
		member:      n.member,
		jwt:         n.access.jwt,
		gateway:     n.gateway,
		drain:       n.drain,
		events:      n.events,
		wake:        &n.wake.Stats,
		schedule:    &n.schedules.Stats,
		sender:      n.sender,
		jobs:        n.jobs,
		erasure:     erasure,
		outbox:      n.outboxStats,
		quota:       n.quota,
		hooks:       n.access.hooks,
		pusher:      webhooks,
		crowd:       crowd,
		strangers:   n.access.strangers,
		checkLimits: n.checkLimits,
		droppedLog:  cmp.Or(n.program.DroppedLogLines, new(atomic.Int64)),
	}
}

// Status implements admin.Monitor.
func (m *monitor) Status() admin.NodeStatus {
	s := admin.NodeStatus{
		State:   "serving",
		Version: Version,
		Started: m.started.UTC().Truncate(time.Second),
		Share:   1,
	}
	if addrs := slices.Concat(m.settings.config().AdvertiseAdmin, addrStrings(m.sockets.addrs.Admin)); len(addrs) > 0 {
		s.Address = addrs[0]
	}
	if m.member != nil {
		s.Address, s.Share = m.member.self.Admin[0], m.member.keyShare()
	}
	switch phase := m.drain.Status().Phase; {
	case phase == phaseDrained.String():
		s.State = "drained"
	case phase != phaseServing.String():
		s.State = "draining"
	case web.AnyFails(m.readyChecks()):
		s.State = "not_ready"
	}
	return s
}

// Dependencies implements admin.Monitor.
func (m *monitor) Dependencies() (all []admin.Dependency) {
	if m.storage.traits.Durable {
		all = append(all, m.storage.dependency())
	}
	if m.member != nil && registryNames[m.member.registry] != "" {
		all = append(all, newDependency(registryNames[m.member.registry], "", m.member.cluster.Healthy()))
	}
	return all
}

// newDependency returns the state of a disk or server that the node depends on. If err is nil, the
// state is "working", with the given text. Otherwise it is "failing", with the text of err.
func newDependency(name, text string, err error) admin.Dependency {
	if err != nil {
		return admin.Dependency{Name: name, State: "failing", Text: err.Error()}
	}
	return admin.Dependency{Name: name, State: "working", Text: text}
}

// Space implements admin.Monitor.
func (m *monitor) Space() *admin.Space { return admin.NewSpace(m.quota.Report()) }

// Risks implements admin.Monitor.
func (m *monitor) Risks() []health.Problem {
	problems := slices.Concat(m.jwt.risks(), m.settings.loopbackRisks(), m.strangers.risks(), m.storage.damageProblems(), m.storage.lossRisks(m.started))
	if m.member != nil {
		problems = append(problems, m.member.rotationRisks()...)
	}
	if pending := m.settings.pending.Load(); pending != nil {
		problems = append(problems, *pending)
	}
	if since, isRecent := m.gateway.HeaderConflict(); isRecent {
		cfg := m.settings.config()
		limitsAddresses := cfg.MaxConnectionsPerAddress > 0 || cfg.MaxHandshakesPerAddress > 0
		problems = append(problems, health.ProxyHeadersDiffer(since, limitsAddresses))
	}
	if s, ok := m.storage.store.(interface{ WastesMemory() bool }); ok && s.WastesMemory() {
		problems = append(problems, health.RedisWastesMemory(m.started))
	}
	if s := m.storage.shared; s != nil {
		var texts, advice []string
		for _, f := range s.Restrictions() {
			texts, advice = append(texts, f.Problem), append(advice, f.Advice)
		}
		if len(texts) > 0 {
			problems = append(problems, health.StoreRestricted(m.started, strings.Join(texts, " "), strings.Join(slices.Compact(advice), " ")))
		}
	}
	return problems
}

// slowClientsTimeout limits the time for counting slow clients. It is half the interval of the
// health check.
const slowClientsTimeout = 500 * time.Millisecond

// Metrics implements admin.Monitor.
func (m *monitor) Metrics(ctx context.Context) *health.Metrics {
	metrics := new(health.Metrics)
	integer := func(name string, value func() int64) { metrics.Add(name, func() float64 { return float64(value()) }) }
	conditions := m.readyChecks()
	metrics.AddCheck("gopush_ready", func() error {
		for _, c := range conditions {
			if err := c.Err(); err != nil {
				return fmt.Errorf("%s: %w", c.Name, err)
			}
		}
		return nil
	})
	integer("gopush_draining", m.drain.activeFlag)
	metrics.AddFailure("gopush_config_reload_failed", m.checkReloaded)
	metrics.AddFailure("gopush_certificate_missing", m.acme.checkIssued)
	metrics.AddFailure("gopush_certificate_flawed", m.certs.CheckFlaws)
	metrics.AddFailure("gopush_certificate_rejected", m.gateway.CheckRejectingAddresses)
	metrics.AddFailure(health.RejectedHandshakes, m.gateway.CheckRejectedHandshakes)
	metrics.AddFailure("gopush_acme_failing", m.acme.checkOrders)
	metrics.AddFailure("gopush_jwt_keys_failing", m.jwt.Err)
	metrics.AddFailure("gopush_webpush_failing", m.sender.Err)
	metrics.AddFailure("gopush_phone_failing", m.sender.PhoneErr)
	metrics.AddFailure("gopush_webhook_failing", m.events.webhookStats.Err)
	metrics.Add("gopush_webhook_lag_seconds", m.events.webhookStats.LagSeconds)
	metrics.AddFailure("gopush_pusher_webhook_failing", m.pusher.Err)
	metrics.AddFailure("gopush_hook_failing", m.hooks.Err)
	metrics.AddFailure("gopush_hook_refresh_failing", m.hooks.RefreshErr)
	metrics.AddFailure("gopush_events_delayed", m.events.occupancyStats.Err)
	metrics.AddFailure("gopush_wake_overdue", m.wake.Err)
	metrics.AddFailure("gopush_schedule_overdue", m.schedule.Err)
	metrics.AddFailure("gopush_schedule_dropped", m.schedule.DropErr)
	metrics.AddFailure("gopush_jobs_overdue", m.checkJobs)
	metrics.AddFailure("gopush_live_pages_delayed", m.crowd.Err)
	metrics.AddFailure("gopush_outbox_delayed", m.outbox.Err)
	metrics.AddFailure("gopush_client_share_used_up", func() error { return m.quota.Report().ExplainShares(health.FormatBytes) })
	metrics.AddFailure("gopush_client_space_used_up", func() error { return m.quota.Report().ExplainRefusal(health.FormatBytes) })
	integer("gopush_outbox_rejected_rows", m.outbox.RejectedRows)
	integer("gopush_log_dropped_total", m.droppedLog.Load)

	s := &m.hub.Stats
	for outcome, count := range map[string]func() int64{
		"accepted": s.Pushed.Load, "duplicate": s.Duplicates.Load, "refused": s.Refused.Load,
		"failed": s.Failed.Load, "unknown": s.Unknown.Load, "skipped": s.Skipped.Load,
	} {
		integer(fmt.Sprintf("gopush_pushes_total{outcome=%q}", outcome), count)
	}
	metrics.AddFailure(health.LastPushFailure, s.LastFailure)
	g := m.gateway
	metrics.AddFailure("gopush_limit_near", m.checkLimits)
	metrics.AddFailure("gopush_limit_reached", g.CheckLimits)
	metrics.AddFailure(health.FullSockets, g.CheckSockets)
	integer("gopush_connections", func() int64 { return int64(g.Connections()) })
	integer("gopush_connections_max", func() int64 { return int64(maxConnections(m.gateway, m.settings)) })
	integer("gopush_accept_failures_total", g.Stats.AcceptFailed.Load)
	integer("gopush_memory_bytes", g.MemoryUsed)
	integer("gopush_memory_max_bytes", g.MaxMemory)
	for _, reason := range []gateway.Reason{gateway.Slow, gateway.Memory} {
		integer(fmt.Sprintf("gopush_connections_closed_total{reason=%q}", reason), g.Stats.Closed[reason].Load)
	}
	metrics.Add(health.SlowClients, func() float64 {
		ctx, cancel := context.WithTimeout(ctx, slowClientsTimeout)
		defer cancel()
		return float64(g.NumUsingMemory(ctx))
	})
	for _, c := range m.certs.All {
		metrics.Add(fmt.Sprintf("gopush_certificate_expiry_seconds{of=%q}", c.Name), c.SecondsLeft)
		metrics.Add(fmt.Sprintf("gopush_certificate_lifetime_seconds{of=%q}", c.Name), c.LifetimeSeconds)
	}
	m.storage.addHealthMetrics(metrics, m.settings.config)
	if m.member != nil {
		metrics.AddCheck("gopush_cluster_links_healthy", m.member.checkLinks)
		metrics.AddCheck("gopush_cluster_registry_healthy", m.member.cluster.Healthy)
	}
	return metrics
}

// A load balancer sends no clients to a node that is not ready. Readiness therefore depends only on
// the node itself: a node stays ready when a shared service (Redis or the registry) fails.
// Otherwise the load balancer would drop all nodes at once, together with the subscribers that they
// still serve. Only a node without which the others go on is not ready; see package serving.
//
// A single node whose Redis store fails also stays ready: no other node could take its subscribers,
// and unstored messages still reach them.

// readyChecks returns the checks that must pass for this node to be ready.
func (m *monitor) readyChecks() []web.Check {
	checks := []web.Check{{Name: "node", Err: m.drain.checkServing}}
	if m.member != nil {
		checks = append(checks, web.Check{Name: "cluster", Err: m.member.checkJoined}, web.Check{Name: "links", Err: m.member.checkAccepted})
	}
	if lease := m.storage.lease; lease != nil {
		checks = append(checks, web.Check{Name: "lease", Err: lease.Err})
	}
	if m.storage.shared == nil {
		checks = append(checks, web.Check{Name: "store", Err: m.storage.checkHealth})
	}
	return checks
}

// sharedChecks returns the checks that are reported to operators but do not affect readiness:
// those of shared services, and a failed reload.
func (m *monitor) sharedChecks() (checks []web.Check) {
	checks = append(checks, web.Check{Name: "configuration", Err: m.checkReloaded})
	if m.storage.shared != nil {
		checks = append(checks,
			web.Check{Name: "store", Err: m.storage.checkHealth},
			web.Check{Name: "store", Err: m.storage.checkConflict, Summary: "also used by another instance, as during a deploy"},
		)
	}
	if m.member != nil {
		checks = append(checks, web.Check{Name: "registry", Err: m.member.cluster.Healthy}, web.Check{Name: "links", Err: m.member.checkLinks})
	}
	return checks
}

// checkReloaded returns an error if the last reload failed, or if changed certificate files cannot
// be used.
func (m *monitor) checkReloaded() error {
	err := m.certs.Err()
	if failed := m.settings.reloadErr.Load(); failed != nil {
		err = *failed
	}
	if err == nil {
		return nil
	}
	return errors.New("not reloaded; the old one stays: " + lineJoiner.Replace(err.Error()))
}

// lineJoiner joins a multi-line list of configuration errors, because operators see one line per
// problem.
var lineJoiner = strings.NewReplacer(":\n  ", ": ", "\n  ", "; ")

// registerReadiness registers the metrics that mirror /readyz.
func registerReadiness(reg prometheus.Registerer, isReady, isOutdated, isStoreHealthy func() bool) {
	registerFlag(reg, "gopush_ready", "1 while the node is ready for clients (/readyz responds with 200), else 0.", isReady)
	registerFlag(reg, "gopush_config_reload_failed", "1 if the last reload failed and the node still uses the previous configuration, or if a restriction of access needs a restart, otherwise 0.", isOutdated)
	registerFlag(reg, "gopush_store_healthy", "1 if the store accepts messages, otherwise 0. While the value is 0, pushes of stored messages fail, but unstored messages are still delivered.", isStoreHealthy)
}

// checkJobs returns an error if a queue or an erasure is overdue. It ignores the queues whose
// delays the status reports separately.
func (m *monitor) checkJobs() error {
	return cmp.Or(m.erasure.Err(), m.jobs.Err(wake.QueueName, schedule.QueueName))
}
