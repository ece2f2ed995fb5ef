package grant_test

import (
	"strconv"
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
		isAffected := removals.Affect(&grant.Claim{Key: strconv.Itoa(i), User: strconv.Itoa(i)})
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
