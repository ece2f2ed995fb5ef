package cluster

import (
	"strconv"
	"testing"
)

func TestNumberOfReachErrorsIsLimited(t *testing.T) {
	t.Parallel()
	var r reachErrors
	for i := range maxReachErrors + 1 {
		r.record(strconv.Itoa(i), errLost)
	}
	if got := len(r.byName); got > maxReachErrors {
		t.Errorf("%d errors are remembered, want at most %d", got, maxReachErrors)
	}
}

func TestRepeatedReachErrorIsNotNew(t *testing.T) {
	t.Parallel()
	var r reachErrors
	for i, want := range []bool{true, false} {
		if got := r.record("n2", errLost); got != want {
			t.Errorf("the error of attempt %d is new: %t, want %t", i, got, want)
		}
	}
}
