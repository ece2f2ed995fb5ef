package redis

import (
	"slices"
	"strings"
	"testing"
)

func TestAdviceOnUnsafeSettingsNeedsNoConfigIfAServerHidesIt(t *testing.T) {
	t.Parallel()
	report := &settingsReport{unsafe: map[string]string{}}
	report.add(candidate{hidesConfig: true})
	report.add(candidate{settings: map[string]string{"appendonly": "no"}})
	var m monitor
	m.settings.Store(report)

	if f, _ := m.UnsafeSettings(); !strings.Contains(f.Advice, "appendonly yes in the settings of the Redis host") {
		t.Errorf("the advice is %q, want it to point to the settings of the host", f.Advice)
	}
}

func TestReportNamesOnlyUnsafeServers(t *testing.T) {
	t.Parallel()
	report := &settingsReport{unsafe: map[string]string{}}
	report.add(candidate{address: "evicts", settings: map[string]string{"maxmemory-policy": "allkeys-lru", "maxmemory": "100"}})
	report.add(candidate{address: "unlimited", isReplica: true, settings: map[string]string{"maxmemory-policy": "allkeys-lru", "maxmemory": "0"}})
	report.add(candidate{address: "forgets", isReplica: true, settings: map[string]string{"appendonly": "no", "maxmemory": "0"}})

	if want := []string{"evicts", "forgets (a replica)"}; !slices.Equal(report.unsafeServers, want) {
		t.Errorf("the unsafe servers are %q, want %q", report.unsafeServers, want)
	}
}
