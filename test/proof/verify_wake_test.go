package proof

import (
	"slices"
	"testing"
)

func TestLaterWakeUpCountsOnlyIfTheClockWasSet(t *testing.T) {
	events := []wakeEvent{{message: 2, last: 2, users: []string{sleeper}}}
	for wasClockSet, want := range map[bool][]int64{false: {1, 3}, true: {3}} {
		c := conversation{pushed: []int64{1, 2, 3}, wasClockSet: wasClockSet}
		if got := c.findUnwoken(events); !slices.Equal(got, want) {
			t.Errorf("with wasClockSet = %v, the messages %v have no wake-up, want %v", wasClockSet, got, want)
		}
	}
}
