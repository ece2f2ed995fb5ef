package proof

import (
	"reflect"
	"testing"
	"time"
)

// The same seed produces the same faults, and a different seed produces different ones.
func TestScheduleDependsOnlyOnSeed(t *testing.T) {
	t.Parallel()
	kinds := []FaultKind{KillNode(), PauseNode(), RestartNode()}
	of := func(seed uint64) []scheduledFault { return newSchedule(seed, kinds, time.Minute, time.Second) }
	first := of(7)
	if len(first) < 10 {
		t.Fatalf("a one-minute schedule has %d faults, want at least 10", len(first))
	}
	if again := of(7); !reflect.DeepEqual(first, again) {
		t.Errorf("the same seed gave the schedules %v and %v", first, again)
	}
	if other := of(8); reflect.DeepEqual(first, other) {
		t.Error("two seeds gave the same schedule")
	}
	total := time.Duration(0)
	for _, s := range first {
		total += s.delay + s.duration
		if s.duration < s.kind.MinDuration || s.duration > s.kind.MaxDuration {
			t.Errorf("%s for %v, want %v to %v", s.kind.Name, s.duration, s.kind.MinDuration, s.kind.MaxDuration)
		}
	}
	if total < time.Minute {
		t.Errorf("the schedule of a minute ends after %v", total)
	}
}
