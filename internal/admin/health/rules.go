package health

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// The levels of a problem, the most important first. They match the severities of alerts.
const (
	Critical = "critical" // clients or backends are affected now
	Warning  = "warning"  // clients will be affected, or a few already are
	Note     = "note"     // for information only; no alert has this severity
)

// rule is a condition that indicates a problem. For each rule, packaging/alerts.yml has an alert
// with the same condition, severity and advice; for example, disk_nearly_full is
// GopushDiskNearlyFull. Tests keep the rules and the alerts in sync.
//
// An alert fires only after its condition has held for a while, because it wakes someone up. A
// problem is shown at once, with its start time, because the operator is already looking. The
// exception is a rule that predicts a trend, which must hold for minDuration. Otherwise copying one
// large file would be reported as a disk that is filling up.
type rule struct {
	code        string
	minDuration time.Duration
	detect      detector
	// advice for the operator; the description of the Prometheus alert ends with the same text
	advice string
}

// A detector returns Problem.Level and Problem.Text. The text is empty if there is no problem.
type detector func(m *Metrics) (level, text string)

// atLevel returns the detector for a problem that always has the same level.
func atLevel(level string, describe func(*Metrics) string) detector {
	return func(m *Metrics) (string, string) { return level, describe(m) }
}

// rules returns all rules, the most important first.
func rules() []rule {
	return slices.Concat(outageRules(), resourceRules(), serviceRules(), backgroundRules(), configurationRules())
}

// outageRules returns the rules for problems that affect clients or backends now.
func outageRules() []rule {
	return []rule{
		{
			"store_unhealthy", 0, atLevel(Critical, detectUnhealthyStore),
			"Fix the cause. The node then recovers without a restart.",
		}, {
			"not_ready", 0, atLevel(Critical, detectNotReady),
			"Fix the cause. The node then accepts clients again without a restart.",
		}, {
			"certificate_missing", 0, atLevel(Critical, detectFailure("gopush_certificate_missing", "Clients cannot connect to {node} with TLS")),
			"An order usually takes a few seconds. If it fails, the problem acme_fails has the cause.",
		}, {
			"certificate_rejected", 0, detectRejectedCertificate,
			`Look for "the TLS handshake failed" in the log. If the addresses there are those of your clients, check the certificate and its chain.`,
		}, {
			"link_down", 0, atLevel(Critical, detectLinkDown),
			"Start the other node if it is down. Otherwise check the network, cluster.secret and the certificates.",
		}, {
			"registry_unreachable", 0, atLevel(Critical, detectUnreachableRegistry),
			"Repair the store, ZooKeeper or etcd, whichever cluster.registry names, and do not restart any node until the registry works again.",
		}, {
			"pushes_fail", 0, detectFailedPushes,
			`If the store is full (Redis says OOM), delete messages or enlarge it (maxmemory in Redis). Otherwise search the log for "store", and check the load on the disk, on Redis or on PostgreSQL.`,
		}, {
			"hook_fails", 0,
			atLevel(Critical, detectFailure("gopush_hook_failing", "A hook keeps failing, so {node} refuses the clients' requests that need it")),
			"Repair the backend, or correct the hook's URL, hooks.secret and hooks.timeout. Clients then succeed when they try again.",
		}, {
			"disk_nearly_full", 0, atLevel(Critical, detectFullDisk),
			"Delete messages or other files, or enlarge the disk.",
		},
	}
}

// resourceRules returns the rules about the store, the memory and the limits.
func resourceRules() []rule {
	return []rule{
		{
			"store_lost_data", 0, atLevel(Warning, detectFailure("gopush_store_lost_data",
				"The store of {node} may have lost messages, tokens and other data, and clients that resume get gap notices")),
			"Register the lost tokens again, and repeat recent revocations. If the loss was not intended, check the persistence and the replication of the store. The warning ends after an hour.",
		}, {
			"client_space_used_up", 0, atLevel(Warning, detectNoSpaceForClients),
			"Delete messages, or enlarge the store (maxmemory in Redis). If the cause names client_store_bytes, raise that setting.",
		}, {
			"client_share_used_up", 0,
			atLevel(Warning, detectFailure("gopush_client_share_used_up", "A client has used up its share of the store, and its further data is refused")),
			"If the client misbehaves, ban its user and delete its data. Otherwise enlarge the store, or raise client_store_bytes if that is set or the store is PostgreSQL.",
		}, {
			"group_backlog_long", 0,
			atLevel(Warning, detectFailure("gopush_group_backlog_long", "A consumer group is far behind, and {node} will remove messages that it has not acknowledged")),
			"Start more workers, or remove an abandoned group with XGROUP DESTROY. XINFO GROUPS shows which group is behind. One unacknowledged message also keeps all later ones, and XPENDING shows it. To keep a longer backlog, set max_stored in the key's namespace.",
		}, {
			"memory_near_limit", 0, atLevel(Warning, detectMemoryLimit),
			`Run "gopush connections --slow" to list the slow clients. Raise max_memory_bytes if the machine has more memory, or lower max_pending_bytes.`,
		}, {
			"too_many_connections", 0, atLevel(Warning, detectConnectionLimit),
			"Raise the limit of file descriptors (LimitNOFILE in the systemd unit) and max_connections, or add a node. The default of max_connections also depends on the memory.",
		}, {
			"limit_reached", 0, atLevel(Warning, detectFailure("gopush_limit_reached", "New clients of {node} have reached a limit")),
			"The log names refused addresses. If the clients are legitimate, raise the setting that the cause names, or add a node.",
		}, {
			"limit_near", 0, atLevel(Warning, detectFailure("gopush_limit_near", "A limit of {node} is nearly reached")),
			"Do what the cause says before the limit is reached.",
		}, {
			"live_pages_delayed", 0,
			atLevel(Warning, detectFailure("gopush_live_pages_delayed", "Live pages of {node} show changes late, because they keep waiting for their turn to refresh")),
			"If your backend can render more pages, raise live_refresh_rate and reload. Otherwise signal fewer pages, for example with a key for each user or record.",
		}, {
			"slow_clients", 0, atLevel(Warning, detectSlowClients),
			"The log names some of their keys. Push less to those keys, or raise the limit that the status names.",
		}, {
			"disk_full_in_a_day", time.Hour, atLevel(Warning, detectFillingDisk),
			"Enlarge the disk, or keep fewer messages: lower default_expire or max_stored_per_key. If gopush_store_bytes does not grow, another program is filling the disk.",
		}, {
			"redis_evicts", 0, atLevel(Warning, detectEvictions),
			"Set maxmemory-policy to noeviction in Redis, and give Redis more memory if gopush_redis_evicted_keys grows.",
		}, {
			"redis_shared", 0, atLevel(Warning, detectForeignNodes("gopush_redis_foreign_nodes", "Redis")),
			"This is normal while a deploy replaces a single node. Otherwise set the same cluster.registry on all nodes, or give the nodes outside the cluster a different redis.prefix.",
		}, {
			"postgres_shared", 0, atLevel(Warning, detectForeignNodes("gopush_postgres_foreign_nodes", "PostgreSQL schema")),
			"This is normal while a deploy replaces a single node. Otherwise set the same cluster.registry on all nodes, or give the nodes outside the cluster a different postgres.schema.",
		},
	}
}

// serviceRules returns the rules about the other services that a node calls.
func serviceRules() []rule {
	return []rule{
		{
			"token_keys_fail", 0,
			atLevel(Warning, detectFailure("gopush_jwt_keys_failing", "The keys for JWTs cannot be read at {node}, so valid tokens may be refused, and tokens signed with a withdrawn key may be accepted")),
			"Repair the key file or the identity provider. The node then recovers without a restart.",
		}, {
			"webpush_fails", 0,
			atLevel(Warning, detectFailure("gopush_webpush_failing", "A push service does not accept the Web Push notifications of {node}")),
			"If the push service is down, wait: the node keeps the notifications and tries again. Otherwise check the firewall, the clock, webpush.contact and the VAPID key.",
		}, {
			"phone_fails", 0,
			atLevel(Warning, detectFailure("gopush_phone_failing", "The push service of an app does not accept the notifications of {node}")),
			"The node keeps the notifications and tries again. If the service is up, run `gopush phone test USER`, correct the phone_app, and reload.",
		}, {
			"refresh_hook_fails", 0,
			atLevel(Warning, detectFailure("gopush_hook_refresh_failing", "A refresh hook has failed for clients of {node}")),
			"Repair the backend. To end a client's access, it should answer with the status 200 and the result expired.",
		}, {
			"webhook_fails", 0,
			atLevel(Warning, detectFailure("gopush_webhook_failing", "The webhook gets no events from {node}")),
			"Repair the backend, or correct webhook.url and webhook.secret. The node keeps the events for events_keep, and sends them when the backend accepts them again. If the backend refuses one event, delete that event; see docs/features/events.md.",
		}, {
			"webhook_lags", 0, atLevel(Warning, detectWebhookLag),
			"Make the backend respond to the webhook before it does slow work, or find the cause of the many events. Events that wait for longer than events_keep are lost.",
		}, {
			"pusher_webhook_fails", 0,
			atLevel(Warning, detectFailure("gopush_pusher_webhook_failing", "The webhook of a Pusher app does not get all events from {node}, and they are given up after 5 minutes")),
			"Repair the backend, or correct webhook_url and the secret of the app. If the backend cannot handle some kinds of events, leave them out of webhook_events.",
		},
	}
}

// backgroundRules returns the rules about work that a node does in the background.
func backgroundRules() []rule {
	return []rule{
		{
			"events_delayed", 0,
			atLevel(Warning, detectFailure("gopush_events_delayed", "Events about users and keys are delayed at {node}")),
			"Repair the store or the link to the other node, or give all nodes the same version and the same settings for events.",
		}, {
			"wake_overdue", 0,
			atLevel(Warning, detectFailure("gopush_wake_overdue", "Wake-ups for unacknowledged messages are overdue at {node}")),
			"Repair the store, or give all nodes the same version. If the node is only busy, use wake_after for fewer messages. No wake-up is lost.",
		}, {
			"schedule_overdue", 0,
			atLevel(Warning, detectFailure("gopush_schedule_overdue", "Scheduled pushes are overdue at {node}")),
			"Repair the store or the link to the other node, or give all nodes the same version. No scheduled push is lost.",
		}, {
			"schedule_dropped", 0,
			atLevel(Warning, detectFailure("gopush_schedule_dropped", "Scheduled pushes were refused when they were due, and dropped at {node}")),
			"The log names each push. Correct the setting that refused it, and push it again.",
		}, {
			"jobs_overdue", 0,
			atLevel(Warning, detectFailure("gopush_jobs_overdue", "Timed work is overdue at {node}")),
			"Repair the store, the link to the other node or the push service. The work waits in the store, and none is lost.",
		}, {
			"outbox_delayed", 0,
			atLevel(Warning, detectFailure("gopush_outbox_delayed", "Messages from the PostgreSQL outbox are delayed at {node}")),
			"Repair the database, the store or the link to the other node. The messages wait in the database, and none is lost.",
		}, {
			"outbox_rejected", 0, atLevel(Warning, detectRejectedOutboxRows),
			"Read the reasons in the table outbox_rejected. Correct the settings and push the messages again, or delete the rows.",
		}, {
			"log_dropped", 0, atLevel(Warning, detectDroppedLog),
			"Repair the program or the disk that takes the node's standard error, or raise log_level.",
		},
	}
}

// configurationRules returns the rules about settings and certificates.
func configurationRules() []rule {
	return []rule{
		{
			"reload_failed", 0,
			atLevel(Warning, detectFailure("gopush_config_reload_failed", "The new configuration of {node} has an error and is not in use")),
			`Run "gopush check-config" to see the error, correct it, and reload. Until then, the node applies only changes to API keys, and not even those if the error is in an API key.`,
		}, {
			"acme_fails", 0, atLevel(Warning, detectFailure("gopush_acme_failing", "{node} cannot obtain or renew its certificate")),
			"Fix the cause. The node tries again within an hour, or at once after a restart.",
		}, {
			"certificate_flawed", 0, atLevel(Warning, detectFailure("gopush_certificate_flawed", "The certificate files of {node} may lock clients out")),
			"Correct the files. The node reads them again by itself.",
		}, {
			"certificate_expires", 0, atLevel(Warning, detectExpiringCertificate),
			"Replace the certificate files. The node loads the new files without a reload. With acme, see the problem acme_fails.",
		},
	}
}

// withCause appends the reason to the sentence, if the reason is not empty.
func withCause(sentence, reason string) string {
	if reason == "" {
		return sentence + "."
	}
	return sentence + ". The cause: " + strings.TrimSuffix(reason, ".") + "."
}

func detectUnhealthyStore(m *Metrics) string {
	if m.Value("gopush_store_healthy") != 0 {
		return ""
	}
	return withCause("Messages cannot be stored at {node}, and backends get the status 503", m.reason("gopush_store_healthy"))
}

func detectNotReady(m *Metrics) string {
	if m.Value("gopush_ready") != 0 || m.Value("gopush_draining") == 1 || m.Value("gopush_store_healthy") == 0 {
		return ""
	}
	return withCause("Clients are not accepted at {node}", m.reason("gopush_ready"))
}

func detectLinkDown(m *Metrics) string {
	if m.Value("gopush_cluster_links_healthy") != 0 {
		return ""
	}
	return withCause("There is no link from {node} to another node, and pushes between the two fail", m.reason("gopush_cluster_links_healthy"))
}

func detectUnreachableRegistry(m *Metrics) string {
	if m.Value("gopush_cluster_registry_healthy") != 0 {
		return ""
	}
	return withCause("The registry cannot be reached from {node}. The cluster keeps working, but if a node fails now, no other node takes over its keys",
		m.reason("gopush_cluster_registry_healthy"))
}

// LastPushFailure is the name of a check in Metrics that is not a Prometheus metric. It returns the
// error of the most recent push that has failed.
const LastPushFailure = "last push failure"

// detectFailedPushes reports only a warning if all recent pushes have succeeded, because backends
// are then no longer affected.
func detectFailedPushes(m *Metrics) (level, text string) {
	const (
		window   = 5 * time.Minute
		recent   = 15 * time.Second // The counters are sampled every 10 s, so this covers at least 5 s.
		accepted = `gopush_pushes_total{outcome="accepted"}`
	)
	failures := []string{`gopush_pushes_total{outcome="failed"}`, `gopush_pushes_total{outcome="unknown"}`}
	// Read all rates even if nothing has failed, because a counter has no history before that.
	failed := m.rate(window, failures...)
	all := failed + m.rate(window, accepted, `gopush_pushes_total{outcome="duplicate"}`,
		`gopush_pushes_total{outcome="refused"}`, `gopush_pushes_total{outcome="skipped"}`)
	// Report no problem if nothing has failed for a minute. The Prometheus alert uses a longer
	// window, so it may still be firing.
	if m.rate(time.Minute, failures...) == 0 {
		return "", ""
	}
	if !(failed > 0.01*all) || m.Value("gopush_store_healthy") == 0 {
		return "", ""
	}
	text = fmt.Sprintf("%.0f %% of the pushes to {node} failed during the last 5 minutes", 100*failed/all)
	text = withCause(text, m.reason(LastPushFailure))
	// The node may be idle, so look back as far as the last failure, which is at most a minute old.
	for period := recent; period < time.Minute && m.rate(period, failures...) == 0; period += time.Second {
		if m.rate(period, accepted) > 0 {
			return Warning, text + " The most recent pushes have succeeded."
		}
	}
	return Critical, text
}

func detectFullDisk(m *Metrics) string {
	free, minFree := m.Value("gopush_store_free_bytes"), m.Value("gopush_store_min_free_bytes")
	if !(free < 2*minFree) {
		return ""
	}
	return fmt.Sprintf("Only %s are free on the disk of {node}. Below %s (min_free_bytes), pushes of stored messages fail.", FormatBytes(free), FormatBytes(minFree))
}

func detectNoSpaceForClients(m *Metrics) string {
	if m.Value("gopush_store_healthy") == 0 {
		return ""
	}
	return detectFailure("gopush_client_space_used_up", "Space in the store is running out")(m)
}

func detectFillingDisk(m *Metrics) string {
	const day = 24 * time.Hour
	free, minFree := m.Value("gopush_store_free_bytes"), m.Value("gopush_store_min_free_bytes")
	long, short := m.predict("gopush_store_free_bytes", 6*time.Hour, day), m.predict("gopush_store_free_bytes", time.Hour, day)
	if !(free >= 2*minFree && long < minFree && short < minFree) {
		return ""
	}
	return fmt.Sprintf("The disk of {node} will be full within a day: %s are free, and the free space is shrinking. When the disk is full, pushes of stored messages fail.", FormatBytes(free))
}

func detectConnectionLimit(m *Metrics) string {
	open, limit := m.Value("gopush_connections"), m.Value("gopush_connections_max")
	failures := m.rate(5*time.Minute, "gopush_accept_failures_total")
	switch {
	case open > 0.8*limit:
		return fmt.Sprintf("%.0f of %.0f possible connections to {node} are open. At the limit (max_connections), new clients are refused.", open, limit)
	case failures > 0:
		return "New clients of {node} are refused, because file descriptors or memory have run out."
	}
	return ""
}

func detectMemoryLimit(m *Metrics) string {
	used, limit := m.Value("gopush_memory_bytes"), m.Value("gopush_memory_max_bytes")
	if !(used > 0.8*limit) {
		return ""
	}
	subject := "Clients of {node}"
	if n := m.Value(SlowClients); n > 0 {
		subject = fmt.Sprintf("%.0f clients of {node} do not read fast enough and", n)
	}
	return fmt.Sprintf("%s use %.0f %% of the memory for connections. Near the limit, pushes may slow down, and the clients that use the most memory are disconnected. They can resume.", subject, 100*used/limit)
}

// SlowClients is the name of a value in Metrics that is not a Prometheus metric: the number of
// clients that do not read fast enough. It is read only while connections use much memory.
const SlowClients = "slow clients"

// FullSockets is the name of a check in Metrics that is not a Prometheus metric. It fails if
// stalled clients were recently closed to free memory.
const FullSockets = "full sockets"

func detectSlowClients(m *Metrics) string {
	const window = 10 * time.Minute
	asSlow := window.Seconds() * m.rate(window, `gopush_connections_closed_total{reason="slow"}`)
	forMemory := window.Seconds() * m.rate(window, `gopush_connections_closed_total{reason="max_memory"}`)
	if !(asSlow+forMemory > 0.1*max(m.Value("gopush_connections"), 1000)) {
		return ""
	}

	cause := "their queues have reached max_pending_bytes or max_pending_messages, where slow_consumers decides what happens"
	if forMemory > asSlow {
		cause = cmp.Or(m.reason(FullSockets), "all connections together have reached max_memory_bytes")
	}
	text := fmt.Sprintf("%.0f slow clients of {node} were disconnected in the last ten minutes", asSlow+forMemory)
	return withCause(text, cause)
}

func detectEvictions(m *Metrics) string {
	if m.Value("gopush_redis_may_evict") != 1 {
		return ""
	}
	return "The Redis server of {node} is configured to delete messages when its memory is full."
}

func detectForeignNodes(metric, store string) func(*Metrics) string {
	return func(m *Metrics) string {
		if !(m.Value(metric) > 0) {
			return ""
		}
		return withCause("Nodes outside the cluster use the same "+store+" as {node}. If they serve clients, those clients miss unstored messages", m.reason(metric))
	}
}

// detectFailure describes a problem with the given sentence while a metric from Metrics.AddFailure
// is 1.
func detectFailure(metric, sentence string) func(*Metrics) string {
	return func(m *Metrics) string {
		if m.Value(metric) != 1 {
			return ""
		}
		return withCause(sentence, m.reason(metric))
	}
}

// detectWebhookLag leaves a webhook that fails all the time to the rule webhook_fails.
func detectWebhookLag(m *Metrics) string {
	alwaysFails := m.lowest("gopush_webhook_failing", 5*time.Minute) == 1
	if m.Value("gopush_webhook_lag_seconds") > 60 && !alwaysFails {
		return "The webhook gets the events of {node} more than a minute late."
	}
	return ""
}

func detectRejectedOutboxRows(m *Metrics) string {
	if rows := m.Value("gopush_outbox_rejected_rows"); rows > 0 {
		return fmt.Sprintf("{node} could not push %.0f of the messages that were committed to the PostgreSQL outbox.", rows)
	}
	return ""
}

func detectDroppedLog(m *Metrics) string {
	if !(m.rate(10*time.Minute, "gopush_log_dropped_total") > 0) {
		return ""
	}
	return "The log of {node} has lost lines during the last 10 minutes, because they could not be written in time."
}

// RejectedHandshakes is the name of a check in Metrics that is not a Prometheus metric. It is like
// gopush_certificate_rejected, but one client address is enough to make it fail.
const RejectedHandshakes = "rejected handshakes"

func detectRejectedCertificate(m *Metrics) (level, text string) {
	if text := detectFailure("gopush_certificate_rejected", "Most new TLS clients of {node} fail")(m); text != "" {
		return Critical, text
	}
	return Note, detectFailure(RejectedHandshakes, "Most TLS handshakes with {node} fail, but these come from few addresses, which may be scanners")(m)
}

func detectExpiringCertificate(m *Metrics) string {
	const prefix = `gopush_certificate_expiry_seconds{of="`
	first, owner := math.Inf(1), ""
	for name := range m.values {
		rest, ok := strings.CutPrefix(name, prefix)
		// A short-lived certificate is normally renewed when a third of its lifetime is left.
		if !ok || m.Value(name) > m.Value(`gopush_certificate_lifetime_seconds{of="`+rest)/4 {
			continue
		}
		if m.Value(name) < first {
			first, owner = m.Value(name), strings.TrimSuffix(rest, `"}`)
		}
	}
	switch days := first / 86400; {
	case days >= 14:
		return ""
	case days < 0:
		return fmt.Sprintf("The certificate of {node} for %s has expired, so clients refuse to connect.", owner)
	default:
		return fmt.Sprintf("The certificate of {node} for %s expires in %.0f days. After that, clients will refuse to connect.", owner, days)
	}
}

// FormatBytes formats a size for people, such as "1.5 MiB".
func FormatBytes(n float64) string {
	for _, unit := range []string{"bytes", "KiB", "MiB", "GiB"} {
		if n < 1024 {
			return strings.TrimSuffix(fmt.Sprintf("%.1f", n), ".0") + " " + unit
		}
		n /= 1024
	}
	return fmt.Sprintf("%.1f TiB", n)
}
