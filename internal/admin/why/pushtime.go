package why

import (
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
)

// An ID is normally the time of the push. But a node that restarts or takes over keys continues
// above all IDs that may have been assigned, which can be seconds ahead of the clock.

// A Leap says that from Time on, a node has assigned the IDs from First to Last, without waiting
// until its clock reached them.
type Leap struct {
	Time  time.Time `json:"time"`
	First int64     `json:"first"`
	Last  int64     `json:"last"`
}

// earliestPush returns the earliest time at which the given ID can have been assigned, as far as
// f.Leaps shows. It ignores a lead that is too small to hide a late delivery.
func (f *Facts) earliestPush(id int64) time.Time {
	earliest := message.IDTime(id)
	for _, leap := range f.Leaps {
		if leap.First <= id && id <= leap.Last && earliest.Sub(leap.Time) > lateThreshold {
			earliest = leap.Time
		}
	}
	return earliest
}

// timePush sets m.pushed and m.earliest.
func (f *Facts) timePush(m *target) {
	inID := message.IDTime(m.id)
	m.pushed, m.earliest = inID, f.earliestPush(m.id)
	if m.earliest.Before(inID) && f.Now.Before(inID) {
		m.pushed = f.Now
	}

	// The expiry comes from the clock, so it shows the time of a push with the default lifetime.
	// The lifetime is not stored, and a push may ask for a slightly shorter one, so the expiry counts
	// only within a known leap. An edit keeps the expiry of the original.
	if m.stored == nil || m.firstID() != m.id || f.Policy.Expire == 0 {
		return
	}
	byExpiry := m.stored.Expires.Add(-f.Policy.Expire)
	if !byExpiry.Before(m.earliest) && inID.Sub(byExpiry) > lateThreshold {
		m.pushed, m.earliest = byExpiry, byExpiry
	}
}

// describeHiddenDelay returns a sentence if the uncertain time of the push may hide a delay, or "".
func (found *deliveries) describeHiddenDelay(m *target) string {
	mayBeLater := func(d delivery) bool { return d.received != nil && d.received.Began.Sub(m.earliest) >= lateThreshold }
	if !m.earliest.Before(m.pushed) || !slices.ContainsFunc(found.all, mayBeLater) {
		return ""
	}
	return fmt.Sprintf(" The delivery may have taken up to %s longer, because the IDs were ahead of the clock at that time.", formatDuration(m.pushed.Sub(m.earliest)))
}
