package admin

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const alertsFile = "../../packaging/alerts.yml"

// alertCase describes when an alert must fire for a given history.
type alertCase struct {
	alert      string
	quietUntil string // no alert has fired up to this time
	firesBy    string // the alert has fired by this time
	series     seriesHistory
}

// alertCases returns the test cases. There is at least one for each alert.
func alertCases() []alertCase {
	return []alertCase{
		{"GopushDown", "13m", "14m", seriesHistory{"up": "1x10 0x10", "gopush_ready": "1x10 stale"}},
		{"GopushStoreUnhealthy", "12m", "13m", seriesHistory{"gopush_store_healthy": "1x10 0x10", "gopush_ready": "1x10 0x10", "gopush_draining": "0x20"}},
		// The node waits for Redis at startup.
		{"GopushStoreUnhealthy", "1m", "2m", seriesHistory{"gopush_store_healthy": "0x30", "gopush_ready": "0x30"}},
		{"GopushNotReady", "15m", "16m", seriesHistory{"gopush_ready": "1x10 0x10", "gopush_store_healthy": "1x20", "gopush_draining": "0x20"}},
		{"GopushPushesFail", "15m", "20m", seriesHistory{`gopush_pushes_total{outcome="accepted"}`: "0+100x40", `gopush_pushes_total{outcome="failed"}`: "0x10 5+5x30"}},
		{"GopushPushesFail", "15m", "20m", seriesHistory{`gopush_pushes_total{outcome="accepted"}`: "0x40", `gopush_pushes_total{outcome="unknown"}`: "0x10 1+1x30"}},
		{"GopushDiskNearlyFull", "15m", "16m", seriesHistory{"gopush_store_free_bytes": "1000x10 500x10", "gopush_store_min_free_bytes": "256x20"}},
		// Free space is already low and keeps shrinking. Only GopushDiskNearlyFull may fire.
		{"GopushDiskNearlyFull", "4m", "2h", seriesHistory{"gopush_store_free_bytes": "500-1x400", "gopush_store_min_free_bytes": "256x400"}},
		{"GopushDiskFullInADay", "1h", "1h2m", seriesHistory{"gopush_store_free_bytes": "100000-100x400", "gopush_store_min_free_bytes": "256x400"}},
		{"GopushLivePagesDelayed", "20m", "21m", seriesHistory{"gopush_live_pages_delayed": "0x10 1x20"}},
		{"GopushLimitNear", "20m", "21m", seriesHistory{"gopush_limit_near": "0x10 1x20"}},
		{"GopushLimitReached", "20m", "21m", seriesHistory{"gopush_limit_reached": "0x10 1x20"}},
		{"GopushTooManyConnections", "20m", "21m", seriesHistory{"gopush_connections": "80x10 81x20", "gopush_connections_max": "100x30"}},
		{"GopushTooManyConnections", "20m", "21m", seriesHistory{"gopush_connections": "9x40", "gopush_connections_max": "100x40", "gopush_accept_failures_total": "0x10 1+1x30"}},
		{"GopushMemoryNearLimit", "20m", "21m", seriesHistory{"gopush_memory_bytes": "80x10 81x20", "gopush_memory_max_bytes": "100x30"}},
		{"GopushSlowClients", "25m", "35m", seriesHistory{`gopush_connections_closed_total{reason="slow"}`: "0x10 20+20x60", "gopush_connections": "500x70"}},
		{"GopushMessagesMissed", "25h", "26h30m", seriesHistory{"gopush_resume_gaps_total": "0+1x1499 1500+10x200"}},
		{"GopushCertificateExpires", "1h10m", "1h12m", seriesHistory{`gopush_certificate_expiry_seconds{of="public :443"}`: "1210200-60x100"}},
		// This certificate is valid for 160 hours.
		{"GopushCertificateExpires", "1h9m", "1h12m", seriesHistory{
			`gopush_certificate_expiry_seconds{of="public :443"}`: "144600-60x100", `gopush_certificate_lifetime_seconds{of="public :443"}`: "576000x100",
		}},
		{"GopushCertificateMissing", "15m", "16m", seriesHistory{"gopush_certificate_missing": "0x10 1x10"}},
		{"GopushCertificateFlawed", "15m", "16m", seriesHistory{"gopush_certificate_flawed": "0x10 1x10"}},
		{"GopushCertificateRejected", "20m", "21m", seriesHistory{"gopush_certificate_rejected": "0x10 1x20"}},
		{"GopushLogDropped", "15m", "16m", seriesHistory{"gopush_log_dropped_total": "0x10 7x20"}},
		{"GopushAcmeFails", "40m", "41m", seriesHistory{"gopush_acme_failing": "0x10 1x40"}},
		{"GopushTokenKeysFail", "15m", "16m", seriesHistory{"gopush_jwt_keys_failing": "0x10 1x10"}},
		{"GopushClientSpaceUsedUp", "15m", "16m", seriesHistory{"gopush_client_space_used_up": "0x10 1x10", "gopush_store_healthy": "1x20"}},
		{"GopushClientShareUsedUp", "15m", "16m", seriesHistory{"gopush_client_share_used_up": "0x10 1x10"}},
		{"GopushGroupBacklogLong", "15m", "16m", seriesHistory{"gopush_group_backlog_long": "0x10 1x10"}},
		{"GopushPhoneFails", "15m", "16m", seriesHistory{"gopush_phone_failing": "0x10 1x10"}},
		{"GopushWebpushFails", "15m", "16m", seriesHistory{"gopush_webpush_failing": "0x10 1x10"}},
		{"GopushWebhookFails", "15m", "16m", seriesHistory{"gopush_webhook_failing": "0x10 1x10"}},
		// The webhook fails all the time, so only GopushWebhookFails may fire.
		{"GopushWebhookFails", "15m", "40m", seriesHistory{"gopush_webhook_failing": "0x10 1x30", "gopush_webhook_lag_seconds": "0x10 30+60x30"}},
		{"GopushWebhookLags", "15m", "16m", seriesHistory{"gopush_webhook_failing": "0x30", "gopush_webhook_lag_seconds": "60x10 61x10"}},
		// The webhook fails now and then.
		{"GopushWebhookLags", "15m", "16m", seriesHistory{"gopush_webhook_failing": "0x10 1 1 0 1 1 1 0", "gopush_webhook_lag_seconds": "0x10 90x10"}},
		{"GopushPusherWebhookFails", "12m", "13m", seriesHistory{"gopush_pusher_webhook_failing": "0x10 1x10"}},
		{"GopushRefreshHookFails", "15m", "16m", seriesHistory{"gopush_hook_refresh_failing": "0x10 1x10"}},
		{"GopushHookFails", "15m", "16m", seriesHistory{"gopush_hook_failing": "0x10 1x10"}},
		{"GopushWakeOverdue", "15m", "16m", seriesHistory{"gopush_wake_overdue": "0x10 1x10"}},
		{"GopushScheduleOverdue", "15m", "16m", seriesHistory{"gopush_schedule_overdue": "0x10 1x10"}},
		{"GopushScheduleDropped", "15m", "16m", seriesHistory{"gopush_schedule_dropped": "0x10 1x10"}},
		{"GopushJobsOverdue", "15m", "16m", seriesHistory{"gopush_jobs_overdue": "0x10 1x10"}},
		{"GopushOutboxDelayed", "15m", "16m", seriesHistory{"gopush_outbox_delayed": "0x10 1x10"}},
		{"GopushOutboxRejected", "15m", "16m", seriesHistory{"gopush_outbox_rejected_rows": "0x10 3x10"}},
		{"GopushEventsDelayed", "15m", "16m", seriesHistory{"gopush_events_delayed": "0x10 1x10"}},
		{"GopushReloadFailed", "15m", "16m", seriesHistory{"gopush_config_reload_failed": "0x10 1x10"}},
		{"GopushLinkDown", "20m", "21m", seriesHistory{"gopush_cluster_links_healthy": "1x10 0x20"}},
		{"GopushRegistryUnreachable", "15m", "16m", seriesHistory{"gopush_cluster_registry_healthy": "1x10 0x10"}},
		// In this case the node's clock is 2 seconds behind.
		{"GopushClockWrong", "20m", "21m", seriesHistory{"gopush_time_seconds": "0+60x10 658+60x20"}},
		{"GopushStoreDamaged", "11m", "12m", seriesHistory{"gopush_store_damaged": "0x10 1x10"}},
		{"GopushStoreLostData", "11m", "12m", seriesHistory{"gopush_store_lost_data": "0x10 1x10"}},
		{"GopushRedisEvicts", "20m", "21m", seriesHistory{"gopush_redis_may_evict": "0x10 1x20"}},
		{"GopushPostgresShared", "20m", "21m", seriesHistory{"gopush_postgres_foreign_nodes": "0x10 1x20"}},
		{"GopushRedisShared", "20m", "21m", seriesHistory{"gopush_redis_foreign_nodes": "0x10 1x20"}},
	}
}

// Each alert fires at the expected time, and no other alert fires with it.
func TestAlertsFire(t *testing.T) {
	t.Parallel()
	tested := map[string]bool{}
	for _, tt := range alertCases() {
		tested[tt.alert] = true
		t.Run(tt.alert, func(t *testing.T) {
			t.Parallel()
			tt.series.withInstance("n1").expect(t, firedQuery(tt.quietUntil), firedQuery(tt.firesBy, tt.alert))
		})
	}
	for _, alert := range readAlerts(t) {
		if !tested[alert.name] {
			t.Errorf("no test has %s fire", alert.name)
		}
	}
}

// Each alert has a severity, a summary, advice, and a link to the manual.
func TestAlertsHaveAdvice(t *testing.T) {
	t.Parallel()
	for _, alert := range readAlerts(t) {
		for _, part := range []string{"for: ", "labels: {severity: ", "summary: ", "description: "} {
			if !strings.Contains(alert.text, part) {
				t.Errorf("%s has no %q", alert.name, part)
			}
		}
		link := regexp.MustCompile(`manual: (\S+)#(\S+)`).FindStringSubmatch(alert.text)
		if link == nil || !hasHeading(t, "../../"+link[1], link[2]) {
			t.Errorf("%s leads to no heading of the manual: %q", alert.name, link)
		}
	}
}

// alert is the name and the text of a rule in the alerts file.
type alert struct{ name, text string }

func readAlerts(t *testing.T) (all []alert) {
	t.Helper()
	file, err := os.ReadFile(alertsFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range strings.Split(string(file), "- alert: ")[1:] {
		name, _, _ := strings.Cut(text, "\n")
		all = append(all, alert{name, text})
	}
	return all
}

// hasHeading reports whether the Markdown file page has a heading with the given anchor.
func hasHeading(t *testing.T, page, anchor string) bool {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Error(err)
	}
	for _, heading := range regexp.MustCompile(`(?m)^#+ (.+)$`).FindAllStringSubmatch(string(text), -1) {
		words := regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(heading[1]), "")
		if strings.ReplaceAll(words, " ", "-") == anchor {
			return true
		}
	}
	return false
}

// Events that are part of normal operation trigger no alert.
func TestAlertsStayQuiet(t *testing.T) {
	t.Parallel()
	for what, tt := range map[string]struct {
		lasts string
		of    seriesHistory
	}{
		"nodes are restarted one after the other": {"1h", mergeHistories(
			seriesHistory{ // the node drains, is down, and joins again
				"up": "1x10 0x1 1x60", "gopush_ready": "1x8 0x1 stale _x1 0x1 1x58", "gopush_draining": "0x8 1x1 stale _x1 0x60",
				"gopush_store_healthy": "1x10 stale _x1 1x60", "gopush_cluster_links_healthy": "1x10 stale _x1 1x3 0x3 1x50",
			}.withInstance("n1"),
			seriesHistory{
				"up": "1x15 0x1 1x60", "gopush_ready": "1x13 0x1 stale _x1 0x1 1x58", "gopush_draining": "0x13 1x1 stale _x1 0x60",
				"gopush_store_healthy": "1x15 stale _x1 1x60", "gopush_cluster_links_healthy": "1x10 0x3 1x1 stale _x1 1x50",
			}.withInstance("n2"))},
		"an operator drains a node for an hour": {"1h30m", seriesHistory{"gopush_ready": "1x10 0x60 1x60", "gopush_draining": "0x10 1x60 0x60", "gopush_store_healthy": "1x200"}.withInstance("n1")},
		"a node is removed for good":            {"1h30m", seriesHistory{"up": "1x10 stale", "gopush_ready": "1x10 stale"}.withInstance("n1")},
		"another program is down":               {"1h30m", seriesHistory{"up": "0x60", "process_open_fds": "99x60", "process_max_fds": "100x60"}.withInstance("n1")},
		"Redis fails over": {"1h", seriesHistory{
			"gopush_store_healthy": "1x10 0x1 1x60", "gopush_ready": "1x90",
			`gopush_pushes_total{outcome="accepted"}`: "0+100x9 900x2 1000+100x60", `gopush_pushes_total{outcome="failed"}`: "0x9 100 200x80",
		}.withInstance("n1")},
		"somebody copies a large file to the disk": {"8h", seriesHistory{"gopush_store_free_bytes": "100000x60 40000x600", "gopush_store_min_free_bytes": "256x700"}.withInstance("n1")},
		"the disk is filled for an hour":           {"9h", seriesHistory{"gopush_store_free_bytes": "100000x60 100000-100x50 95000x600", "gopush_store_min_free_bytes": "256x800"}.withInstance("n1")},
		"some clients always return too late":      {"36h", seriesHistory{"gopush_resume_gaps_total": "0+10x4000"}.withInstance("n1")},
		"one client is slow again and again":       {"3h", seriesHistory{`gopush_connections_closed_total{reason="slow"}`: "0+5x600", "gopush_connections": "20x600"}.withInstance("n1")},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			tt.of.expect(t, firedQuery(tt.lasts))
		})
	}
}

// seriesHistory maps each series that Prometheus has recorded to its values, one per minute. The
// values are in promtool's notation: "1x9 0x4" means ten times 1 and then five times 0.
type seriesHistory map[string]string

// withInstance returns h with the job and instance labels of a target added to each series.
func (h seriesHistory) withInstance(instance string) seriesHistory {
	all := seriesHistory{}
	for series, values := range h {
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		all[fmt.Sprintf(`%s{job="push",instance=%q,%s}`, name, instance, labels)] = values
	}
	return all
}

func mergeHistories(all ...seriesHistory) seriesHistory {
	joined := seriesHistory{}
	for _, h := range all {
		maps.Copy(joined, h)
	}
	return joined
}

// promQuery is an expression and its expected result at a given time. The JSON names are
// promtool's.
type promQuery struct {
	Expr    string       `json:"expr"`
	Time    string       `json:"eval_time"`
	Samples []promSample `json:"exp_samples"`
}

type promSample struct {
	Labels string  `json:"labels"`
	Value  float64 `json:"value"`
}

// firedQuery returns a query that expects exactly the given alerts to have fired by the given time.
func firedQuery(until string, alerts ...string) promQuery {
	q := promQuery{Expr: `group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1w]))`, Time: until}
	for _, alert := range alerts {
		q.Samples = append(q.Samples, promSample{fmt.Sprintf("{alertname=%q}", alert), 1})
	}
	return q
}

// expect runs promtool on h to evaluate the alerts and check the queries. The alerts are evaluated
// every minute, or every ten minutes if the last query is later than 12 hours.
func (h seriesHistory) expect(t *testing.T, queries ...promQuery) {
	t.Helper()
	var inputs []map[string]string
	for series, values := range h {
		inputs = append(inputs, map[string]string{"series": series, "values": values})
	}
	every := "1m"
	if last, err := time.ParseDuration(queries[len(queries)-1].Time); err != nil || last > 12*time.Hour {
		every = "10m"
	}
	rules, err := filepath.Abs(alertsFile)
	if err != nil {
		t.Fatal(err)
	}
	tests, err := json.Marshal(map[string]any{ // promtool reads YAML, of which JSON is a subset.
		"rule_files": []string{rules}, "evaluation_interval": every,
		"tests": []any{map[string]any{"interval": "1m", "input_series": inputs, "promql_expr_test": queries}},
	})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "tests.yml")
	testkit.WriteFile(t, file, tests)
	if output, err := exec.CommandContext(t.Context(), testenv.Program(t, "promtool"), "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool test rules: %v\n%s", err, output)
	}
}
