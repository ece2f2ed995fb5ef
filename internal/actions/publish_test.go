package actions

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/internal/access/hooks"
	"gopush/internal/access/quota"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/peers"
)

func (c *client) publish(key string, payloads ...string) string {
	return c.callAndWait(func(s gateway.Session, do *gateway.Step) (err error) {
		for _, payload := range payloads {
			err = c.site.Publish(s, key, []byte(payload), c.answer, do)
		}
		return err
	})
}

func (w *site) useQuota(limits quota.Limits) {
	w.cfg.Quota = quota.New(quota.Config{Limits: func() quota.Limits { return limits }, Nodes: peers.Single{}, Log: w.cfg.Log})
}

func TestPublishIsCheckedBeforeItIsPushed(t *testing.T) {
	w := newSite(t)
	c := w.connect("")
	w.expect("allowed", c.publish("open:1", "1234"), "ok")
	w.expect("forbidden", c.publish("users:1", "1"), "denied")
	w.expect("invalid key", c.publish("\n", "1"), "invalid")
	w.expect("empty", c.publish("open:1", ""), "invalid")

	w.limit(func(l *gateway.Limits) { l.MaxMessageBytes = 3 })
	w.expect("at the limit", c.publish("open:1", "123"), "ok")
	w.expect("too large", c.publish("open:1", "1234"), ErrTooLarge.Error())

	c.Do(func(s gateway.Session, _ *gateway.Step) {
		s.SetIdentity(message.Identity{Info: strings.Repeat("1", message.MaxMetaBytes)})
	})
	w.expect("large sender", strings.HasPrefix(c.publish("open:1", "1"), ErrSenderTooLarge.Error()), "true")
}

func TestPublisherBeyondItsRateMayTryAgain(t *testing.T) {
	w := newSite(t)
	for _, limits := range []quota.Limits{{Rate: 1}, {Bytes: 200}} {
		w.useQuota(limits)
		w.connect("").Do(func(s gateway.Session, _ *gateway.Step) {
			var errs []error
			for range 1000 {
				errs = append(errs, w.Publish(s, "open:unstored:1", []byte("1"), nil, new(gateway.Step)))
			}
			w.expect(fmt.Sprint(limits), errs[0] == nil && slices.Contains(errs, error(ErrBusy)), "true")
		})
	}
}

// pushFunc implements Keys.
type pushFunc func(message.Push) error

func (f pushFunc) Position() int64 { return 0 }

func (f pushFunc) Publish(_ context.Context, pushes []message.Push) []message.Result {
	return []message.Result{{Err: f(pushes[0])}}
}

func TestPublishHookDecidesWhatIsPushed(t *testing.T) {
	w := newSite(t)
	var c *client
	w.cfg.Keys = pushFunc(func(p message.Push) error {
		c.Notef("push %s%s", p.Payload, words(map[string]bool{"unstored": p.Expire == 0, "once": p.IdemKey != nil}))
		return nil
	})
	w.cfg.PublishVersion = func(_ context.Context, _ message.Push, version int64, _ string) error {
		c.Notef("version %d", version)
		return nil
	}
	for answer, want := range map[string]string{
		accepts: "push 1; ok; push 2; ok",
		`{"result":{"data":3,"idempotency_key":"a"}}`:            "push 3 once; ok; push 3 once; ok",
		`{"result":{"skip_history":true,"idempotency_key":"a"}}`: "push 1 unstored; ok; push 2 unstored; ok",
		`{"result":{"version":7}}`:                               "version 7; ok; version 7; ok",
		refuses:                                                  "backend says no; backend says no",
		disconnects:                                              "closed: disconnected",
	} {
		w.hook(hooks.Publish, answer)
		c = w.connect("")
		w.expect(answer, c.publish("hook:1", "1", "2"), want)
	}
}

func TestFailedPushSaysWhetherRetryingHelps(t *testing.T) {
	w := newSite(t)
	w.hook(hooks.Publish, accepts)
	for cause, want := range map[error]error{
		message.ErrTooLarge: ErrTooLarge, message.ErrKey: ErrInvalid, message.ErrStream: Explained{ErrInvalid, message.ErrStream},
		message.ErrWrongNode: ErrNotAvailable, message.ErrUnavailable: ErrInternal,
	} {
		w.cfg.Keys = pushFunc(func(message.Push) error { return cause })
		w.expect(cause.Error(), w.connect("").publish("hook:1", "1"), nameOf(want))
	}
}

func TestWaitingPublishUsesTheLatestToken(t *testing.T) {
	w := newSite(t)
	w.guard.Tokens.Removals = w.guard.Removals
	old := w.register("", "hook:1")
	c, release := w.connect("").with("hook:1", old), w.holdHook(hooks.Publish, accepts)
	for range 2 {
		c.Do(func(s gateway.Session, do *gateway.Step) { must(0, w.Publish(s, "hook:1", []byte("1"), c.answer, do)) })
	}

	c.refreshSubscription(signedFor("", "hook:1"))
	_, _, err := w.guard.Tokens.Revoke(t.Context(), "hook:1", old)
	must(0, err)
	release()
	w.expect("the answers", c.awaitAnswers(), "internal: removed; ok")
}

func TestCallReachesTheHookWithTheFactsOfTheConnection(t *testing.T) {
	w := newSite(t)
	c := w.connect(sign(`"sub":"ann","meta":{}`))
	call := func(method, data string) string {
		return c.callAndWait(func(s gateway.Session, _ *gateway.Step) error {
			c.SetHeaders(w.Forwarded(w.get("", "Cookie", "id=1")))
			return w.Call(s, method, []byte(data), c.answer)
		})
	}
	w.expect("no hook", call("m", "1"), "unavailable")

	w.settings.Namespaces = namespace.New(namespace.Defaults{Separator: ":"})
	w.hook(hooks.RPC, `{"result":{"data":[2]}}`)
	w.expect("unknown namespace", call("a:m", "1"), ErrMethod.Error())
	w.expect("result", call("m", "123"), "ok[2]")
	w.expect("call", w.hookCalls(), "rpc ws ann 123 {} id=1")

	w.limit(func(l *gateway.Limits) { l.MaxMessageBytes = 3 })
	w.expect("at the limit", call("m", "12"), "ok[2]")
	w.expect("too large", call("m", "123"), ErrTooLarge.Error())
}
