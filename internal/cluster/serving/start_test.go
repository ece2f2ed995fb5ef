package serving

import "testing"

func TestProcessHasNoticedAfterItsSecondWrite(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name     string
		started  int64 // 0 in a cluster
		counters []uint64
		want     bool
	}{
		{"no write", 1, []uint64{5, 5}, false},
		{"one write", 1, []uint64{5, 6}, false},
		{"two writes", 1, []uint64{5, 6, 7}, true},
		{"the store returns to an older state", 1, []uint64{5, 7, 5}, true},
		{"a node of a cluster", 0, []uint64{5}, true},
	} {
		noticed := notices{}
		for _, counter := range row.counters {
			noticed.update([]record{{Started: row.started, Counter: counter}})
		}
		if got := noticed.isComplete(); got != row.want {
			t.Errorf("%s: isComplete() = %t, want %t", row.name, got, row.want)
		}
	}
}
