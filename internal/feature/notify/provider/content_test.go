package provider_test

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
)

func TestOnlyABackendsLinkReachesThePhone(t *testing.T) {
	const payload = `{"title":"A","url":"/issues/7"}`
	forEachService(t, func(t *testing.T, f *fixture) {
		n := notification(payload, "")
		if got := f.deliver(t, n); !strings.Contains(got.JSON, `"url":"/issues/7"`) {
			t.Errorf("a backend's message is sent as %s, want its url", got.JSON)
		}
		n.Message.Meta = new(message.Meta)
		if got := f.deliver(t, n); !strings.Contains(got.JSON, `"url":"/issues/7"`) {
			t.Errorf("a backend's message with metadata is sent as %s, want its url", got.JSON)
		}
		if got := f.deliver(t, notification(`{"title":"A"}`, "")); strings.Contains(got.JSON, `"url"`) {
			t.Errorf("a message without a link is sent as %s, want no url", got.JSON)
		}
		n.Message.Meta = &message.Meta{Sender: &message.Sender{}}
		if got := f.deliver(t, n); strings.Contains(got.JSON, "/issues/7") {
			t.Errorf("a client's message is sent as %s, want no url", got.JSON)
		}
		n = notification(payload, `{"apns":{"url":"own"},"fcm":{"data":{"url":"own"}},"expo":{"data":{"url":"own"}}}`)
		if got := f.deliver(t, n); strings.Contains(got.JSON, "/issues/7") {
			t.Errorf("the request is %s, want the url of the options", got.JSON)
		}
	})
}

func TestSeparateNotificationIsReplacedOnlyByItsVersions(t *testing.T) {
	t.Parallel()
	collapseID := func(id int64, meta message.Meta) string {
		n := provider.Notification{Message: &message.Message{Key: "k", ID: id, Meta: &meta}, IsSeparate: true}
		return n.CollapseID()
	}
	plain, named := collapseID(1, message.Meta{}), collapseID(2, message.Meta{Name: "a"})
	if plain != collapseID(3, message.Meta{First: 1}) || named != collapseID(3, message.Meta{Name: "a"}) {
		t.Error("a later version has another collapse ID")
	}
	if plain == collapseID(3, message.Meta{}) || named == collapseID(3, message.Meta{Name: "b"}) {
		t.Error("another message has the same collapse ID")
	}
}

func TestShortNotificationKeepsTheBeginningOfItsText(t *testing.T) {
	forEachService(t, func(t *testing.T, f *fixture) {
		n := notification(strings.Repeat("a", 1500), "")
		n.IsShort = true
		if got := f.deliver(t, n); got.Body != strings.Repeat("a", 256)+"…" {
			t.Errorf("the body is %q, want its first 256 bytes", got.Body)
		}
	})
}

func TestBadgeIsNotKeptForAnOfflinePhone(t *testing.T) {
	want := map[string]string{"android": `"apns-expiration":"0"`, "expo": `"ttl":0`}
	forEachService(t, func(t *testing.T, f *fixture) {
		got := f.deliver(t, &provider.Notification{Badge: new(1), TTL: time.Minute})
		if !strings.Contains(got.JSON, want[got.App]) || got.App == "ios" && got.Header.Get("Apns-Expiration") != "0" {
			t.Errorf("the request is %s with %v, want no lifetime", got.JSON, got.Header)
		}
	})
}

func TestAndroidGetsNoNotificationWithoutText(t *testing.T) {
	t.Parallel()
	f := start(t, "android")
	for android, isShown := range map[string]bool{`{}`: false, `{"channel_id":"a"}`: false, `{"title":"A"}`: true} {
		got := f.deliver(t, notification("text", `{"fcm":{"notification":null,"android":{"notification":`+android+`}}}`))
		if strings.Contains(got.JSON, `"notification"`) != isShown {
			t.Errorf("the request for %s is %s, want a notification: %v", android, got.JSON, isShown)
		}
	}
}

func TestBackgroundPushHasALowPriority(t *testing.T) {
	t.Parallel()
	const options = `{"apns":{"aps":{"alert":null,"content-available":1},"headers":{"apns-push-type":"background"}}}`
	got := start(t, "ios").deliver(t, notification("text", options))
	if priority := got.Header.Get("Apns-Priority"); priority != "5" {
		t.Errorf("the priority is %q, want 5", priority)
	}
}

func TestOverlongLinkIsLeftOut(t *testing.T) {
	t.Parallel()
	f := start(t, "ios")
	for size, want := range map[int]bool{1024: true, 1025: false} {
		got := f.deliver(t, notification(`{"url":"`+strings.Repeat("u", size)+`"}`, ""))
		if hasLink := strings.Contains(got.JSON, `"url"`); hasLink != want {
			t.Errorf("a link of %d bytes is sent: %v, want %v", size, hasLink, want)
		}
	}
}

func TestKeyThatLeavesNoRoomIsRefused(t *testing.T) {
	forEachService(t, func(t *testing.T, f *fixture) {
		n := notification("text", "")
		n.Message.Key = strings.Repeat("k", 5000)
		if a := f.send(t, n); a.Outcome != provider.Refused || !strings.Contains(a.Err.Error(), "key is too long") {
			t.Errorf("the answer is %+v, want a refusal because of the key", a)
		}
	})
}

func TestFieldsWithABinaryValueKeepTheirTitle(t *testing.T) {
	t.Parallel()
	fields := message.AppendFields(nil, [][]byte{[]byte("title"), []byte("A"), []byte("image"), {0xff}})
	if got := provider.Headline(&message.Message{Form: message.Fields, Payload: fields}); got != "A" {
		t.Errorf("the headline is %q, want A", got)
	}
}
