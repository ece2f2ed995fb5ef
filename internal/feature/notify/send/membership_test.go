package send

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/devices"
)

// step checks the result of an action, and advances the simulated clock.
func (f *fixture) step(err error) {
	f.t.Helper()
	f.must(err)
	time.Sleep(time.Second)
}

// wakeAnn queues a notification of key for the phone of ann.
func (f *fixture) wakeAnn(key string) *attempt {
	f.wake(f.push(key, "1"), "ann")
	f.step(nil)
	return f.lastAttempt(f.appQueue("expo"))
}

func (f *fixture) expectVerdict(a *attempt, want error) {
	f.t.Helper()
	if err := a.confirm(f.t.Context(), a.target()); !errors.Is(err, want) {
		f.t.Errorf("confirm() = %v, want %v", err, want)
	}
}

func TestOnlyARenewalKeepsWaitingJobs(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.addPhone("ann")
		j := f.wakeAnn("room")
		f.addPhone("ann")
		f.expectVerdict(j, nil)
		f.step(errors.Join(f.cfg.Devices.RemoveUser(ctx, "ann"), f.cfg.Devices.EraseUser(ctx, "ann", time.Now().Add(time.Second))))
		f.addPhone("ann")
		f.expectVerdict(j, audience.ErrUnsubscribed)
	})
}

func TestRemovalCountsWhileNoAppIsConfigured(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.addPhone("ann")
		first, second := f.wakeAnn("first"), f.wakeAnn("second")
		f.SetApps(nil)
		f.step(f.cfg.Devices.Unsubscribe(ctx, "first", "ann"))
		f.expectVerdict(first, audience.ErrRemovedFromKey)

		restarted := devices.New(f.devices)
		restarted.DetectPhones(ctx)
		f.step(restarted.Unsubscribe(ctx, "second", "ann"))
		f.expectVerdict(second, audience.ErrRemovedFromKey)
	})
}

func TestOnlyANewPhoneUndoesTheRemovalOfAllUsers(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.addPhone("ann")
		f.step(f.cfg.Devices.Unsubscribe(ctx, "me:#ann", ""))
		f.addPhone("ann")
		f.expectVerdict(f.wakeAnn("me:#ann"), audience.ErrRemovedFromKey)
		f.step(f.cfg.Devices.RemoveUser(ctx, "ann"))
		f.addPhone("ann")
		f.expectVerdict(f.wakeAnn("me:#ann"), nil)
	})
}

func TestRemovalFromThePersonalKeyEndsTheBadge(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		p := f.addPhone("ann")
		f.step(f.cfg.Devices.Unsubscribe(ctx, "me:#ann", "ann"))
		a := f.wakeAnn("room")
		a.device = p
		if badge, err := a.readBadge(ctx); badge != nil || err != nil {
			f.t.Errorf("readBadge() = %v, %v, want no badge", badge, err)
		}
	})
}

func TestBannedUserGetsNoTestNotification(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		p := f.addPhone("ann")
		f.authority.IsBanned = func(string, int64) bool { return true }
		if a := f.sendTest(ctx, p); !errors.Is(a.Err, auth.ErrRevoked) {
			f.t.Errorf("the answer is %+v, want %v", a, auth.ErrRevoked)
		}
	})
}

func TestRenewalRestoresNoSharedKey(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.addPhone("ann")
		f.step(f.cfg.Devices.Unsubscribe(ctx, "", "ann"))
		f.addPhone("ann")
		f.expectVerdict(f.wakeAnn("chat:#ann,bob"), audience.ErrRemovedFromKey)
		f.expectVerdict(f.wakeAnn("inbox:#ann"), nil)
	})
}

func TestErasureDeletesJobsAndStates(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.addPhone("ann")
		f.addPhone("bob")
		f.wake(f.push("room", "1"), "ann", "bob")
		f.must(f.EraseUsers(ctx, map[string]int64{"ann": math.MaxInt64}, nil))
		states, err := f.CountItems(ctx, stateSetPrefix+devices.UserID("ann"))
		if left := f.queued(f.appQueue("expo")); states != 0 || err != nil || len(left) != 1 || !strings.Contains(left[0].Name, devices.UserID("bob")) {
			f.t.Errorf("%d states (%v) and %d jobs are left, want only the job of bob", states, err, len(left))
		}
	})
}
