package redis

import (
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
