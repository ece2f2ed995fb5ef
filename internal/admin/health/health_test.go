package health_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"gopush/internal/admin/health"
)

// After pushes stop failing, the problem is shown for only one more minute, although the failure
// rate is measured over five minutes. It is only a warning once pushes succeed again.
func TestFailedPushesProblemClearsAfterAMinute(t *testing.T) {
	t.Parallel()
	accepted, failed, m := 0.0, 0.0, new(health.Metrics)
	m.Add(`gopush_pushes_total{outcome="accepted"}`, func() float64 { return accepted })
	m.Add(`gopush_pushes_total{outcome="failed"}`, func() float64 { return failed })
	watch, now := health.NewWatch(m), time.Unix(1e9, 0)
	problems := func(seconds int, count *float64) (found []health.Problem) {
		for range seconds {
			now = now.Add(time.Second)
			*count += 10
			found = watch.Check(now)
		}
		return found
	}
	if found := problems(60, &accepted); len(found) > 0 {
		t.Errorf("while pushes are accepted there are %+v", found)
	}
	if found := problems(60, &failed); len(found) != 1 || found[0].Code != "pushes_fail" || found[0].Level != health.Critical {
		t.Errorf("while pushes fail there are %+v, want pushes_fail", found)
	} else if !strings.HasPrefix(found[0].Text, "50 %") {
		t.Errorf("the text is %q, want 50 %%, which counts the pushes before the first failure", found[0].Text)
	}
	if found := problems(20, new(float64)); len(found) != 1 || found[0].Level != health.Critical {
		t.Errorf("before any push has succeeded again there are %+v, want a critical problem", found)
	}
	if found := problems(1, &accepted); len(found) != 1 || found[0].Level != health.Warning {
		t.Errorf("when pushes succeed again there are %+v, want a warning", found)
	}
	if found := problems(20, new(float64)); len(found) != 1 || found[0].Level != health.Warning {
		t.Errorf("when the node is idle after a successful push there are %+v, want a warning", found)
	}
	if found := problems(1, &failed); len(found) != 1 || found[0].Level != health.Critical {
		t.Errorf("after another failure there are %+v, want a critical problem", found)
	}
	if found := problems(80, &accepted); len(found) > 0 {
		t.Errorf("80 s after the last failure there are %+v", found)
	}
}

func TestUnhealthyStoreIsReportedWithoutItsConsequences(t *testing.T) {
	t.Parallel()
	failed, m := 0.0, new(health.Metrics)
	m.Add("gopush_store_healthy", func() float64 { return 0 })
	m.Add("gopush_ready", func() float64 { return 0 })
	m.Add(`gopush_pushes_total{outcome="failed"}`, func() float64 { return failed })
	m.AddFailure("gopush_client_space_used_up", func() error { return errors.New("full") })
	watch, now := health.NewWatch(m), time.Unix(1e9, 0)
	watch.Check(now)

	failed = 100
	found := watch.Check(now.Add(time.Second))
	if len(found) != 1 || !strings.HasSuffix(found[0].Text, "the status 503.") {
		t.Errorf("the problems are %+v, want only store_unhealthy, without a cause", found)
	}
}

func TestRareFailedPushesAreNoProblem(t *testing.T) {
	t.Parallel()
	pushes, m := 0.0, new(health.Metrics)
	m.Add(`gopush_pushes_total{outcome="accepted"}`, func() float64 { return 0.995 * pushes })
	m.Add(`gopush_pushes_total{outcome="failed"}`, func() float64 { return 0.005 * pushes })
	watch, now := health.NewWatch(m), time.Unix(1e9, 0)
	watch.Check(now)

	pushes = 1000
	if found := watch.Check(now.Add(time.Second)); len(found) > 0 {
		t.Errorf("after 5 failures in 1000 pushes there are %+v", found)
	}
}

func TestSlowClientsProblemNamesCountAndLimit(t *testing.T) {
	t.Parallel()
	for reason, limit := range map[string]string{"slow": "max_pending_bytes", "max_memory": "max_memory_bytes"} {
		closed, m := 0.0, new(health.Metrics)
		m.Add("gopush_connections", func() float64 { return 2 })
		m.Add(`gopush_connections_closed_total{reason="`+reason+`"}`, func() float64 { return closed })
		watch, now := health.NewWatch(m), time.Unix(1e9, 0)
		watch.Check(now)

		closed = 400
		found := watch.Check(now.Add(time.Second))
		if len(found) != 1 || !strings.HasPrefix(found[0].Text, "400 ") || !strings.Contains(found[0].Text, limit) {
			t.Errorf("the problems are %+v, want one that names 400 clients and %s", found, limit)
		}
	}
}

func TestExpiredCertificateIsReportedAsExpired(t *testing.T) {
	t.Parallel()
	m := new(health.Metrics)
	m.Add(`gopush_certificate_expiry_seconds{of="public"}`, func() float64 { return -60 })
	found := health.NewWatch(m).Check(time.Unix(1e9, 0))
	if len(found) != 1 || !strings.Contains(found[0].Text, "for public has expired") {
		t.Errorf("the problems are %+v, want the expired certificate", found)
	}
}

func TestDiskProblemClearsWhenTheFreeSpaceStopsShrinking(t *testing.T) {
	t.Parallel()
	free, m := 100e9, new(health.Metrics)
	m.Add("gopush_store_free_bytes", func() float64 { return free })
	m.Add("gopush_store_min_free_bytes", func() float64 { return 1e9 })
	watch, now := health.NewWatch(m), time.Unix(1e9, 0)
	useFor90Minutes := func(bytesPerMinute float64) (found []health.Problem) {
		for range 90 {
			now, free = now.Add(time.Minute), free-bytesPerMinute
			found = watch.Check(now)
		}
		return found
	}
	if found := useFor90Minutes(0.5e9); len(found) != 1 || found[0].Code != "disk_full_in_a_day" {
		t.Errorf("while the disk fills there are %+v, want disk_full_in_a_day", found)
	}
	if found := useFor90Minutes(0); len(found) > 0 {
		t.Errorf("after the disk has stopped filling there are %+v", found)
	}
}
