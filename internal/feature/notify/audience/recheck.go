package audience

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/feature/notify/devices"
	"gopush/internal/message"
)

// These errors say why a device is no longer notified.
var (
	ErrUnsubscribed   = errors.New("it has been removed")
	ErrRemovedFromKey = fmt.Errorf("%w: the user was removed from the key", message.ErrToken)
)

// A Target is a device for which a notification of a key was decided.
type Target struct {
	devices.Ref
	// PhoneSince is devices.Device.Since. It keeps a later registration of the same token from
	// reviving the notifications that a ban, an erasure or a sign-out has ended.
	PhoneSince int64
	Decided    time.Time
}

// NewTarget returns the target of a notification that is decided now.
func NewTarget(key string, d *devices.Device) Target {
	return Target{devices.Ref{Key: key, ID: d.ID}, d.Since, time.Now()}
}

// A Verdict says whether a target may still be notified, if its credential is valid.
type Verdict struct {
	Device *devices.Device // nil if Err is ErrUnsubscribed
	Err    error           // nil, ErrUnsubscribed or ErrRemovedFromKey
}

// Recheck returns a verdict for each target, in one round trip.
func (a *Audience) Recheck(ctx context.Context, targets []Target) ([]Verdict, error) {
	refs := make([]devices.Ref, len(targets))
	for i := range targets {
		refs[i] = targets[i].Ref
	}
	found, err := a.cfg.Devices.Find(ctx, refs)
	if err != nil {
		return nil, err
	}
	verdicts := make([]Verdict, len(targets))
	for i := range targets {
		verdicts[i] = a.judge(&targets[i], found[i].Device, found[i].Membership)
	}
	return verdicts, nil
}

func (a *Audience) judge(t *Target, d *devices.Device, m devices.Membership) Verdict {
	if d == nil || d.Since != t.PhoneSince {
		return Verdict{Err: ErrUnsubscribed}
	}
	if !d.ID.IsPhone() {
		return Verdict{Device: d}
	}
	d.Credential.TokenHash = m.TokenHash
	if a.isRemoved(*t, d, m) {
		return Verdict{d, ErrRemovedFromKey}
	}
	return Verdict{Device: d}
}

// isRemoved reports whether the user of a phone is removed from the key, or was removed after the
// notification was decided.
func (a *Audience) isRemoved(t Target, phone *devices.Device, m devices.Membership) bool {
	return m.Returned < a.removalInForce(t.Key, phone, m) || t.Decided.UnixMicro() < m.LastRemoval()
}

// removalInForce returns the time of the latest removal that registering the phone has not undone.
// Registering restores only keys that are reserved for the user. After the removal of all users,
// which is part of an erasure, the phone must be new. After a removal from all keys, a renewal is
// enough, but it restores no key that the user shares with others.
func (a *Audience) removalInForce(key string, phone *devices.Device, m devices.Membership) int64 {
	owners := a.cfg.Authority.Access().ReservedFor(key)
	isRenewed := phone.Renewed*1000 > m.RemovedEverywhere
	isNew := max(phone.Since*1000, m.Returned) >= m.RemovedWithAll
	switch {
	case !isRenewed || !isNew || phone.IsImported || !slices.Contains(owners, phone.Credential.User):
		return m.LastRemoval()
	case len(slices.Compact(owners)) > 1:
		return max(m.Removed, m.RemovedEverywhere)
	}
	return m.Removed
}
