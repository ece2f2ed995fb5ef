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
