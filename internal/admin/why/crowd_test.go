package why_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
)

func TestFurtherMessagesTakeLittleMemoryForEachSubscriber(t *testing.T) {
	const subscribers, messages, maxBytes = 2000, 21, 40
	var ids []int64
	for i := range int64(messages) {
		ids = append(ids, m1+i)
	}
	f := why.Facts{Now: afterNoon(time.Hour), Stored: storedMessages(ids...), Last: ids[messages-1]}
	for i := range subscribers {
		// Half of them subscribe after the pushes.
		began := time.Duration(i%2*2-1) * time.Minute
		f.Records = append(f.Records, newRecord(began, func(r *records.Record) { r.User, r.Sent = fmt.Sprint(i), f.Last }))
	}
	allocated := func(ids []int64) int {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f.ExplainAll(ids)
		runtime.ReadMemStats(&after)
		return int(after.TotalAlloc - before.TotalAlloc)
	}
	if each := (allocated(ids) - allocated(ids[:1])) / (messages - 1) / subscribers; each > maxBytes {
		t.Errorf("a further message takes %d bytes for each subscriber, want at most %d", each, maxBytes)
	}
}

func TestOnlySomeConnectionsNeedMessages(t *testing.T) {
	t.Parallel()
	without := why.Facts{Now: afterNoon(time.Hour)}
	with := why.Facts{Now: without.Now, Stored: storedMessages(m0, m1, m2)}
	for _, isProxied := range []bool{false, true} {
		for _, unacknowledged := range []int{-1, 0, 50} {
			r := newRecord(-2*time.Hour, func(r *records.Record) { r.Sent, r.Proxied, r.Unacknowledged = m2, isProxied, unacknowledged })
			differs := with.AcknowledgedUpTo(&r) != without.AcknowledgedUpTo(&r)
			if needs := why.NeedsMessages(r); differs && !needs || !differs && needs && !isProxied {
				t.Errorf("NeedsMessages = %t with %d unacknowledged bytes and Proxied = %t", needs, unacknowledged, isProxied)
			}
		}
	}
}
