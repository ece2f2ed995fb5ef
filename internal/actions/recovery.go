package actions

import (
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// Recovery describes the position from which a client wants to resume a subscription. With the zero
// value, the subscription starts at the present, or at the saved position of its device.
type Recovery struct {
	IsWanted    bool
	After       int64 // the ID of the last message that the client has
	IsForeign   bool  // the position comes from another server, so After is not a message ID
	WasUnstored bool  // the position comes from a result with Subscribed.IsUnstored
	// FailsOnGap means that the client wants ErrGap if messages were lost, so that it can reload its
	// state from the application's backend.
	FailsOnGap bool
	// IsRequested means that the client wants to be able to resume this subscription, now or later.
	// See namespace.ResumeRequested.
	IsRequested bool
}

// apply makes j resume as r says. The policy is that of the key.
func (r *Recovery) apply(j *gateway.Join, policy *namespace.Policy) {
	if r.IsForeign && policy.Cache {
		r.IsForeign, r.After = false, 0 // The newest message is all that the client needs.
	}
	// Report a gap if the namespace stores nothing, or stored nothing when the client got its
	// position. Nobody can tell then what the client has missed. Single unstored messages in other
	// namespaces are no gap: as in Centrifugo, their sender has decided that clients can do without
	// them.
	j.AssumeGap = r.WasUnstored || policy.IsUnstored()
	if j.AssumeGap && !r.WasUnstored && !r.IsForeign {
		// The client may have got this position together with its state. If the node asked it to
		// reload the state, it would do so forever.
		r.FailsOnGap = false
	}
	if r.IsWanted && !r.IsForeign {
		j.Resume, j.Check, j.After = true, true, r.After
	}
}

// limitToPresent removes the position and the device from j if the subscription may not resume.
func (sv *Service) limitToPresent(j *gateway.Join, sub *Subscription) {
	if sub.isLiveOnly {
		j.Resume = false
		j.Check = false
		j.After = 0
		j.Device = ""
		j.DefaultDevice = sv.guard.Access().Namespaces.For(j.Key).WakeAfter > 0
	}
}

// startPositionOf returns the position that is sent to the subscriber j. That is the position from
// which the subscription starts. It is raised to earliestPosition only if the client has no missed
// messages to receive and has not resumed from a nonzero position. With missed messages, a higher
// position would make the client skip them if the connection broke before they arrived.
func (sv *Service) startPositionOf(j *gateway.Join, hasRecovered bool) int64 {
	hasResumed := hasRecovered && j.From != 0
	if len(j.Missed) > 0 || j.More || hasResumed {
		return j.From
	}
	return max(j.From, sv.earliestPosition())
}

// positionMargin is a time span that exceeds the difference between the clocks of any two working
// nodes.
const positionMargin = 24 * time.Hour

// earliestPosition returns the lowest position (a message ID) that a new subscriber is given, even
// for a key without messages. The position must not be 0: if the store later lost the key entirely,
// a client that resumed from 0 would not be told about the gap.
//
// The position lies up to positionMargin in the past. Message IDs are derived from the clock of the
// node that owns the key, which may be behind this node's clock. If the position were the current
// time, new messages could get lower IDs, and a resuming client would skip them.
//
// The position also lies after the store's last loss. Otherwise the client would get a gap notice
// each time that it resumes.
func (sv *Service) earliestPosition() int64 {
	return max(sv.startPosition, sv.cfg.PositionAfterLoss(), sv.cfg.Keys.Position()-int64(positionMargin/message.IDTick))
}
