package gateway

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestCheckLimitsNamesTheLimitThatTurnsClientsAway(t *testing.T) {
	t.Parallel()
	for want, reach := range map[string]func(*Gateway){
		"new clients get HTTP/1.1":   func(g *Gateway) { g.memory.Streams.bytes.Store(g.memory.Limit() / 2) },
		"stalled TLS handshakes":     func(g *Gateway) { g.tls.queues[Public].evictedAt = time.Now() },
		"max_handshakes_per_address": func(g *Gateway) { g.refusals.Log(AddressRate, "192.0.2.1:1") },
	} {
		g := newIdleGateway(Config{})
		reach(g)
		if err := g.CheckLimits(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("CheckLimits() = %v, want %q", err, want)
		}

		registry := prometheus.NewRegistry()
		g.Register(registry)
		metrics, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range metrics {
			if m.GetName() == "gopush_limit_reached" && m.GetMetric()[0].GetGauge().GetValue() != 1 {
				t.Errorf("%s: the metric is %v, want 1", want, m)
			}
		}
	}
}

func TestLogHasOnlyRefusalsThatAnOperatorCanPrevent(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	refusals := refusalLog{log: slog.New(slog.NewTextHandler(&log, nil))}
	r := &http.Request{Header: http.Header{"Origin": {"https://example.com"}}}
	for _, why := range []Reason{Draining, BadHandshake, OriginRefused} {
		refusals.LogRequest(why, "client", r)
	}

	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 2 || !strings.HasSuffix(lines[0], "peer=client") || !strings.HasSuffix(lines[1], "origin=https://example.com") {
		t.Errorf("the log is %q, want the bad handshake without the origin, and the refused origin", lines)
	}
}
