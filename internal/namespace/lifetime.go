package namespace

import (
	"math"
	"strings"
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
		push.Expire = t.expireOf(push.Key, policy)
	}
	if push.Expire == 0 {
		push.IdemKey = nil
	}
	return policy.ExpireFrom.IsSet
}

// ExpireOf returns how long a message of key is stored if its push does not say so. Unlike
// Policy.Expire, it considers Defaults.PersonalPrefix, which has no policy of its own.
func (t *Table) ExpireOf(key string) time.Duration { return t.expireOf(key, t.For(key)) }

func (t *Table) expireOf(key string, policy *Policy) time.Duration {
	if t != nil && t.defaults.PersonalPrefix != "" && strings.HasPrefix(key, t.defaults.PersonalPrefix) {
		return t.inboxExpire(policy)
	}
	return policy.Expire
}

// inboxExpire returns the lifetime of the messages in an inbox with the given policy.
func (t *Table) inboxExpire(policy *Policy) time.Duration {
	if policy.ExpireFrom.IsSet || t.defaults.InboxExpire == 0 {
		return policy.Expire
	}
	return t.defaults.InboxExpire
}
