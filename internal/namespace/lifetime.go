package namespace

import (
	"math"
	"time"

	"gopush/internal/message"
)

// These values stand for the lifetime of a push whose sender has not chosen one. The namespace of
// the key then decides. They differ in what applies if no namespace sets a lifetime.
const (
	DefaultLifetime time.Duration = -1            // the node's default applies
	Forever         time.Duration = math.MaxInt64 // the message never expires
)

// SetLifetime decides how long the message of a push is stored. Every source of pushes calls it,
// with the lifetime that the sender has chosen, or with DefaultLifetime or Forever. It reports
// whether the sender or a namespace has decided.
//
// If the sender has not chosen, and the message is not stored, SetLifetime also removes the
// idempotency key: only a stored message can have one, and the sender could not know that this
// message would not be stored.
func (t *Table) SetLifetime(push *message.Push, chosen time.Duration) (isDecided bool) {
	push.Expire = chosen
	if chosen != DefaultLifetime && chosen != Forever {
		return true
	}
	policy := t.For(push.Key)
	if policy.ExpireFrom.IsSet || chosen == DefaultLifetime {
		push.Expire = policy.Expire
	}
	if push.Expire == 0 {
		push.IdemKey = nil
	}
	return policy.ExpireFrom.IsSet
}
