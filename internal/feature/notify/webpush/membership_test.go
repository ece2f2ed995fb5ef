package webpush

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/wake"
)

// phoneTest is a Service that is not running, with one app.
type phoneTest struct {
	*Service
	t *testing.T
}

func runPhoneTest(t *testing.T, test func(context.Context, phoneTest)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		room, _, _ := newRoom(t, 0)
		s := phoneTest{room, t}
		access := s.cfg.Authority.Access()
		access.PersonalPrefix, s.cfg.Contact = "me:", ""
		s.cfg.Authority.Access = func() *auth.Access { return access }
		app, err := provider.NewApp(provider.Config{Name: "expo", Service: "expo", URL: "http://127.0.0.1:0", Badge: true})
		s.step(err)
		s.SetApps([]*provider.App{app})
		test(t.Context(), s)
	})
}

// step checks the result of an action, and advances the fake clock.
func (s phoneTest) step(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
	<-time.After(time.Second)
}

// register registers or renews the one phone of the user ann.
func (s phoneTest) register() *subscription {
	p, err := s.newPhone(&phoneRequest{App: "expo", Token: "ExpoPushToken[a]"}, vouchedFor("ann"))
	s.step(errors.Join(err, s.registerPhone(s.t.Context(), p)))
	return p
}

// wake queues a notification of key for ann, and returns its job.
func (s phoneTest) wake(key string) (j *job) {
	s.step(s.Notify(s.t.Context(), key, []wake.Notification{{Message: 1, Time: time.Now(), Users: []string{"ann"}}}))
	items, err := s.cfg.Store.ListItems(s.t.Context(), s.appQueue("expo").set, "", "", 0)
	s.step(errors.Join(err, json.Unmarshal(items[len(items)-1].Value, &j)))
	return j
}

func (s phoneTest) expect(j *job, want error) {
	s.t.Helper()
	if err := s.confirm(s.t.Context(), j); !errors.Is(err, want) {
		s.t.Errorf("confirm() = %v, want %v", err, want)
	}
}

func TestOnlyARenewalKeepsWaitingJobs(t *testing.T) {
	runPhoneTest(t, func(ctx context.Context, s phoneTest) {
		s.register()
		j := s.wake("room")
		s.register()
		s.expect(j, nil)
		s.step(errors.Join(s.RemoveUser(ctx, "ann"), s.EraseUser(ctx, "ann")))
		s.register()
		s.expect(j, errUnsubscribed)
	})
}

func TestRemovalCountsWhileNoAppIsConfigured(t *testing.T) {
	runPhoneTest(t, func(ctx context.Context, s phoneTest) {
		s.register()
		first, second := s.wake("first"), s.wake("second")
		s.SetApps(nil)
		s.step(s.Unsubscribe(ctx, "first", "ann"))
		s.expect(first, errRemovedFromKey)

		restarted, err := New(s.cfg)
		s.step(err)
		restarted.detectPhones(ctx)
		s.step(restarted.Unsubscribe(ctx, "second", "ann"))
		s.expect(second, errRemovedFromKey)
	})
}

func TestOnlyANewPhoneUndoesTheRemovalOfAllUsers(t *testing.T) {
	runPhoneTest(t, func(ctx context.Context, s phoneTest) {
		s.register()
		s.step(s.endMembership(ctx, "me:ann", ""))
		s.register()
		s.expect(s.wake("me:ann"), errRemovedFromKey)
		s.step(s.RemoveUser(ctx, "ann"))
		s.register()
		s.expect(s.wake("me:ann"), nil)
	})
}

func TestRemovalFromThePersonalKeyEndsTheBadge(t *testing.T) {
	runPhoneTest(t, func(ctx context.Context, s phoneTest) {
		p := s.register()
		s.step(s.Unsubscribe(ctx, "me:ann", "ann"))
		if badge, err := s.readBadge(ctx, p); badge != nil || err != nil {
			s.t.Errorf("readBadge() = %v, %v, want no badge", badge, err)
		}
	})
}

func TestBannedUserGetsNoTestNotification(t *testing.T) {
	runPhoneTest(t, func(ctx context.Context, s phoneTest) {
		p := s.register()
		s.cfg.Authority.IsBanned = func(string, int64) bool { return true }
		if a := s.sendTest(ctx, p); !errors.Is(a.Err, auth.ErrRevoked) {
			s.t.Errorf("the answer is %+v, want %v", a, auth.ErrRevoked)
		}
	})
}
