package channel

import "testing"

func TestWhereAListenerStarts(t *testing.T) {
	t.Parallel()
	subscribe := func(r *rig) (any, error) {
		_, _, startID, err := r.h.Subscribe(0, theKey, 1)
		return startID, err
	}
	follow := try(func(r *rig) error {
		_, _, _, _, err := r.h.Follow(0, theKey, 1)
		return err
	})
	bucketAt40 := func(r *rig) { r.at.bucket.lastID = 40 }
	estimate := is(0, nowID, 0)
	checkRules(t, []rule{
		{"after the IDs of its bucket", given(local, cold(), bucketAt40), subscribe, then(returnsID(40))},
		{"not past an unknown append", given(local, cold(), bucketAt40, unknownAppend(24)), subscribe, then(returnsID(20))},
		{"not past an emitted message", given(local, cold().plus(hasEmitted), bucketAt40), subscribe, then(returnsID(20))},
		{"not past another listener", given(local, cold(), bucketAt40, subscriber), subscribe, then(returnsID(20))},
		{"after the bucket's last ID", given(local, leading(), outOfIDs), subscribe, then(returnsID(nowID))},
		{"after the channel's last message", given(local, leading().plus(hasEmitted), outOfIDs), subscribe, then(returnsID(20))},
		{"it resolves an unknown outcome", given(local, leading(), unknownAppend(24)), subscribe, then(returnsID(20), toLoader)},
		{"unless a timer will", given(local, leading(), unknownAppend(24), retryPending), subscribe, then(toNobody)},
		{"a read leaves the mark alone", given(local, cold(), bucketAt40), follow, then(highWaterIs(20))},

		{"a second ago in a cluster", given(keyOwner, estimate), subscribe, then(returnsID(nowID - second))},
		{"so does a read", given(keyOwner, estimate), follow, then(highWaterIs(nowID - second))},
		{"not before a known ID", given(keyOwner, estimate.plus(loaded)), subscribe, then(returnsID(nowID))},
		{"not before an emitted message", given(keyOwner, estimate.plus(hasEmitted)), subscribe, then(returnsID(nowID))},
		{"not before another listener", given(keyOwner, estimate, subscriber), subscribe, then(returnsID(nowID))},
		{"at a relay of another node's key", given(nonOwner, cold()), subscribe, then(hasBits(relayed))},
		{"a second ago at a new relay", given(nonOwner, cold().plus(relayed)), subscribe, then(returnsID(nowID - second))},
		{"where the relay's others have started", given(nonOwner, cold().plus(relayed), subscriber), subscribe, then(returnsID(20))},
	})
}
