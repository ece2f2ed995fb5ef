package grant_test

import (
	"strconv"
	"sync"
	"testing"

	"gopush/internal/message/grant"
)

func TestRemovalsRarelyAffectOtherUsers(t *testing.T) {
	t.Parallel()
	const removed, others = 20, 20_000
	var removals grant.Removals
	for i := range removed {
		removals.Add(grant.Removal{Key: strconv.Itoa(i), User: strconv.Itoa(i)})
	}
	falsePositives := 0
	for i := range removed + others {
		isAffected := removals.Affect(&grant.Request{Key: strconv.Itoa(i), User: strconv.Itoa(i)})
		if i < removed && !isAffected {
			t.Errorf("the removal of user %d has no effect", i)
		}
		if i >= removed && isAffected {
			falsePositives++
		}
	}
	// The expected number is 0.003.
	if falsePositives > 5 {
		t.Errorf("%d removals affect %d of %d other users, want at most 5", removed, falsePositives, others)
	}
}

// The Redis keyring takes a stamp, and uses it for a remembered token unless a removal has affected
// that token. If the stamp counted a removal that Affect did not report yet, both would miss it.
func TestStampCountsOnlyRemovalsThatHaveEffect(t *testing.T) {
	t.Parallel()
	const total = 200_000
	var removals grant.Removals
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		for range total {
			removals.Add(grant.Removal{Key: "k", User: "ann"})
		}
	})
	for now := removals.Stamp(); now < total; now = removals.Stamp() {
		if now > 0 && !removals.Affect(&grant.Request{Key: "k", User: "ann", Since: now - 1}) {
			t.Fatalf("the stamp counts removal %d, which has no effect yet", now)
		}
	}
}
