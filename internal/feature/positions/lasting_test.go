package positions

import (
	"context"
	"fmt"
	"testing"
	"time"

	"gopush/internal/feature/notify/devices"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

func (f *fixture) muteForEver(keys ...string) {
	f.t.Helper()
	for _, key := range keys {
		marks := Marks{}
		marks.SetMute(message.IDAt(time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)))
		if err := f.service.SetMarks(f.t.Context(), grant.ForBackend(key), device("ada", ""), marks, nil); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *fixture) expectMuted(key string, want bool) {
	f.t.Helper()
	if marks, err := f.service.MarksOf(f.t.Context(), key, "ada"); marks.IsMutedForEver() != want || err != nil {
		f.t.Fatalf("the marks in %q are %v, %v; want a mute: %v", key, marks, err, want)
	}
}

func (f *fixture) eraseAda() {
	f.t.Helper()
	if _, _, err := f.service.Erase(f.t.Context(), "ada"); err != nil {
		f.t.Fatal(err)
	}
	if keys, err := f.service.KeysOf(f.t.Context(), "ada"); len(keys) > 0 || err != nil {
		f.t.Fatalf("after an erasure, KeysOf = %q, %v", keys, err)
	}
}

func TestMuteOfAnInboxLastsUntilTheErasure(t *testing.T) {
	f := newFixture(t)
	f.muteForEver("news")
	for i := range 6 { // These exceed the limit of keys.
		f.advance(time.Second)
		f.muteForEver(fmt.Sprint("room", i))
	}
	f.advance(10 * devices.PhoneKeep)
	f.expectMuted("news", true)
	f.expectMuted("room5", false)
	f.eraseAda()
	f.expectMuted("news", false)
}

func TestEnrolmentOutlastsThePhone(t *testing.T) {
	f := newFixture(t)
	for _, user := range []string{"ada", "ben"} {
		if _, err := f.service.Acknowledge(t.Context(), Ack{Grant: grant.ForBackend("news"), Holder: device(user, "")}); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		f.advance(devices.PhoneKeep)
		if err := f.service.RenewEnrolments(t.Context(), "ada"); err != nil {
			t.Fatal(err)
		}
	}
	f.expectPosition("news", device("ada", "tab"), 0) // This must not shorten the list of her keys.
	f.advance(devices.PhoneKeep)
	f.expectList("news", "ada/=0")
	f.eraseAda()
	f.expectList("news", "")
}

func TestReadMessagesStayReadUntilTheyExpire(t *testing.T) {
	f := newFixture(t)
	const lifetime = 10 * testKeep
	expires, ada := f.now().Add(lifetime), device("ada", "")
	f.service.cfg.LatestExpiry = func(_ context.Context, _ string, after, _ int64) (int64, error) {
		if after == 0 { // Only the first message lasts long.
			return expires.UnixMilli(), nil
		}
		return f.now().Add(time.Hour).UnixMilli(), nil
	}
	f.push("k", lifetime, "", "")
	for _, h := range []message.Holder{ada, device("ben", "")} {
		f.expectAck(h, 1, 1)
		f.expectAck(h, 2, 2)
	}
	marks := Marks{}
	marks.Set(ArchivedMark, 1, 1, expires)
	if err := f.service.SetMarks(t.Context(), grant.ForBackend("other"), ada, marks, nil); err != nil {
		t.Fatal(err)
	}
	expectArchived := func(want bool) {
		t.Helper()
		if got, err := f.service.MarksOf(t.Context(), "other", "ada"); got.IsArchived(1) != want || err != nil {
			t.Errorf("the marks are %v, %v; want archived: %t", got, err, want)
		}
	}
	f.expectPosition("k", device("ada", "tab"), 0) // This must not shorten the list of her keys.
	if until, err := f.service.KeptUntil(t.Context(), "ada"); until.Before(expires) || err != nil {
		t.Errorf("KeptUntil = %v, %v; want at least %v", until, err, expires)
	}
	f.advance(lifetime - time.Second)
	f.expectList("k", "ada/=2 ben/=2")
	expectArchived(true)
	f.eraseAda()
	f.expectList("k", "ben/=2")
	expectArchived(false)
	f.advance(2 * time.Second)
	f.expectList("k", "")
}
