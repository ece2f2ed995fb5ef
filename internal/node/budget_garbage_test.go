package node

import "testing"

func TestOnlyASmallHeapGetsRoomForLargeMessages(t *testing.T) {
	for name, tt := range map[string]struct {
		gogc                  string
		usual                 int
		maxMemory, live       int64
		hasPressure, hasLarge bool
		want                  int
	}{
		"at rest":          {usual: 100, maxMemory: 1 << 30, live: 8 << 20, want: 100},
		"small heap":       {usual: 100, maxMemory: 1 << 30, live: 8 << 20, hasLarge: true, want: 400},
		"empty heap":       {usual: 100, maxMemory: 8 << 30, hasLarge: true, want: 800},
		"large heap":       {usual: 100, maxMemory: 8 << 30, live: 64 << 20, hasLarge: true, want: 100},
		"small machine":    {usual: 100, maxMemory: 64 << 20, live: 4 << 20, hasLarge: true, want: 100},
		"pressure":         {usual: 100, maxMemory: 1 << 30, live: 8 << 20, hasLarge: true, hasPressure: true, want: 30},
		"operator's value": {gogc: "33", usual: 33, maxMemory: 1 << 30, live: 8 << 20, hasLarge: true, want: 33},
		"off":              {gogc: "off", usual: -1, maxMemory: 1 << 30, hasLarge: true, want: -1},
		"off and pressure": {gogc: "off", usual: -1, maxMemory: 1 << 30, hasPressure: true, want: -1},
	} {
		t.Setenv("GOGC", tt.gogc)
		g := newGarbageTuner(tt.maxMemory)
		g.usual = tt.usual
		g.hasPressure.Store(tt.hasPressure)
		g.hasLargeMessages.Store(tt.hasLarge)
		if got := g.percent(tt.live); got != tt.want {
			t.Errorf("%s: GOGC = %d, want %d", name, got, tt.want)
		}
	}
}
