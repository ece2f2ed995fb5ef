package auth

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/message"
)

// A token expires when it has not been used for its lifetime. A client uses a token by sending it,
// or by sending anything, such as a heartbeat or a command, on a connection that the token
// authorized. Uses at all nodes count. Data that the node sends to the client does not count.
//
//	used ────── half of the lifetime ────── expires
//	                 │ check: renew if used        │ check: close unless renewed or used
//
// So a connection checks its token twice per lifetime. The first check renews the token in the
// store while the client uses it here. Other connections and nodes need this, because they see only
// the store.

// renewDivisor saves writes: a use renews a token only if more than 1/renewDivisor of its lifetime
// has passed since the last renewal.
const renewDivisor = 16

// lifespan is the time from a token's last renewal to its expiry.
type lifespan struct {
	renewed  time.Time
	lifetime time.Duration
}

// lifespanUntil returns the lifespan of a token from the two values that the store keeps.
func lifespanUntil(expires time.Time, lifetime time.Duration) lifespan {
	return lifespan{renewed: expires.Add(-lifetime), lifetime: lifetime}
}

// restartedAt returns the lifespan after a renewal at the given time.
func (l lifespan) restartedAt(t time.Time) lifespan {
	return lifespan{renewed: t, lifetime: l.lifetime}
}

// renewalDue returns the time after which a use of the token is worth a write.
func (l lifespan) renewalDue() time.Time { return l.renewed.Add(l.lifetime / renewDivisor) }

func (l lifespan) midpoint() time.Time { return l.renewed.Add(l.lifetime / 2) }

func (l lifespan) end() time.Time { return l.renewed.Add(l.lifetime) }

func (l lifespan) hasEnded(now time.Time) bool { return !now.Before(l.end()) }

// untilNextCheck returns how long after now a connection must check its token again.
func (l lifespan) untilNextCheck(now time.Time) time.Duration {
	if now.Before(l.midpoint()) {
		return l.midpoint().Sub(now)
	}
	return max(l.end().Sub(now), 1) // A Credential.RecheckIn of 0 would mean never.
}

// Extend checks a token again and returns the updated result. The credential is the previous
// result of Admit or Extend, and a connection calls Extend when its RecheckIn has elapsed. The
// parameter "idle" is the time since the client last sent something.
//
// Extend fails like Admit. After message.ErrToken or message.ErrUnknownKey, the caller must close
// the connection. After any other error, it is unknown whether the token is valid.
func (t *Tokens) Extend(ctx context.Context, key string, credential message.Credential, idle time.Duration) (message.Credential, error) {
	// Any other credential than a registered token has a fixed expiry, and is not in the store.
	if !credential.IsRegistered() {
		credential.RecheckIn = MaxLifetime // Confirm shortens this to the time until the expiry.
		return t.jwt.Confirm(credential)
	}

	now := t.now()
	lifetime, expires, found, err := t.store.Token(ctx, key, credential.Hash)
	if err != nil {
		return message.Credential{}, fmt.Errorf("look at a token of %q again: %w", key, err)
	}
	if !found {
		return message.Credential{}, t.notFoundError(ctx, key)
	}
	stored := lifespanUntil(expires, lifetime)

	// Expired in the store | Used here within the lifetime | Result
	// yes                  | no                            | the connection ends
	// yes                  | yes                           | renewed as of that use
	// no                   | either                        | renewed, if that is worth a write
	lastUse := now.Add(-idle)
	sinceLastUse := stored.restartedAt(lastUse)
	if stored.hasEnded(now) && sinceLastUse.hasEnded(now) {
		return message.Credential{}, message.ErrToken
	}

	span := stored
	if stored.hasEnded(now) || lastUse.After(stored.renewalDue()) {
		// A failure of the store does not end the connection, because the token is still valid.
		if t.renew(ctx, key, credential.Hash, lastUse) == revokedMeanwhile {
			return message.Credential{}, message.ErrToken
		}
		span = sinceLastUse
	}
	credential.RecheckIn = span.untilNextCheck(now)
	return credential, nil
}

// renewal is the outcome of renewing a token.
type renewal uint8

const (
	upToDate         renewal = iota // the store has the right expiry
	notRenewed                      // the store has failed, but the token is still valid
	revokedMeanwhile                // the token was deleted after it was read
)

// renew restarts the lifetime of a token at the given time. It counts the failures of the store.
func (t *Tokens) renew(ctx context.Context, key string, hash [32]byte, now time.Time) renewal {
	found, err := t.store.RenewToken(ctx, key, hash, now)
	if err != nil {
		t.renewErrors.Add(1)
		return notRenewed
	}
	if !found {
		return revokedMeanwhile
	}
	return upToDate
}
