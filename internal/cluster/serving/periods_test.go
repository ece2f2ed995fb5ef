package serving

import (
	"testing"
	"time"
)

func TestPeriodsRememberOnlyTheLatestTimes(t *testing.T) {
	t.Parallel()
	var p periods
	start := time.Now()
	for i := range maxPeriods + 1 {
		p.add(start.Add(time.Duration(i) * time.Minute))
	}
	for after, want := range map[time.Duration]bool{0: false, time.Minute: true, time.Minute + periodMargin: false} {
		if got := p.isNear(start.Add(after)); got != want {
			t.Errorf("isNear(%v after the first time) = %t, want %t", after, got, want)
		}
	}
}
