package serving

import (
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/store"
)

func TestOldProcessIsRecognized(t *testing.T) {
	t.Parallel()
	other := cluster.Process{Name: "other"}
	current := New(Config{Self: other}).ownRecord()
	for want, r := range map[bool]record{true: {Process: other}, false: current} {
		l := New(Config{})
		l.others.update(parseRecords([]store.Lease{r.lease(idPrefix + "other")}), time.Now())
		if got := l.HasOldProcess(); got != want {
			t.Errorf("with the record %+v, HasOldProcess = %t", r, got)
		}
	}
}
