package clients

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// The node is killed repeatedly. Over each kind of connection, the callback must receive each
// stored message exactly once and in order.
func TestSDKResumesAfterKills(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	cert, key, pool := testkit.SelfSigned(t, t.TempDir())
	flags := []string{"--max-stored-per-key", "100000", "--public", "127.0.0.1:0?tls_cert=" + url.QueryEscape(cert) + "&tls_key=" + url.QueryEscape(key)}
	n := testkit.StartNode(t, flags...)
	plain, secure := testkit.NewSwitchProxy(t, n.Public[0]), testkit.NewSwitchProxy(t, n.Public[1])
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var subscribers []*testkit.SDKSubscriber
	for _, addr := range []string{plain.Addr(), "tls://" + secure.Addr(), "ws://" + plain.Addr(), "wss://" + secure.Addr()} {
		cfg := client.Config{Addr: addr, Key: "shared", TLS: &tls.Config{RootCAs: pool}}
		subscribers = append(subscribers, testkit.SubscribeSDK(ctx, addr, cfg))
	}
	testkit.Eventually(t, "all are connected", func() bool { return n.MetricValue("gopush_subscribers_total") == 4 })

	l := testkit.NewLedger("shared", "other")
	for range 3 {
		l.PublishAndKill(n, 4, 60)
		n = testkit.StartNodeIn(t, n.Dir, flags...)
		plain.Target.Store(&n.Public[0])
		secure.Target.Store(&n.Public[1])
	}
	end := n.Publisher(t).MustPush("shared", "end")
	for _, s := range append(subscribers, testkit.SubscribeSDK(ctx, "from the beginning", client.Config{Addr: n.Public[0], Key: "shared", After: "0"})) {
		testkit.Eventually(t, s.Name+": the last message arrives", func() bool { return s.Has(end) })
		s.Check(t, l.Stored["shared"])
	}
	stop()
	for _, s := range subscribers {
		<-s.Ended
		if !errors.Is(s.Err, context.Canceled) || s.Connected < 4 {
			t.Errorf("%s: ended with %v after %d connections, want as ctx did after at least 4", s.Name, s.Err, s.Connected)
		}
	}
}

// A subscriber that uses the package gopush/client receives the missed messages that still exist,
// and a gap notice for the deleted messages.
func TestSDKReportsGaps(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-stored-per-key", "3")
	p := n.Publisher(t)
	var ids []string
	for i := range 6 {
		ids = append(ids, p.MustPush("a/b ..", fmt.Sprint(i)))
	}
	s := testkit.SubscribeSDK(t.Context(), "a client", client.Config{Addr: n.Public[0], Key: "a/b ..", After: ids[0]})
	testkit.Eventually(t, "the remaining messages arrive", func() bool { return s.Has(ids[5]) })
	want := client.Gap{After: ids[0], From: ids[3]}
	s.Locked(func() {
		if len(s.Messages) != 3 || !slices.Equal(s.Gaps, []client.Gap{want}) {
			t.Errorf("got %d messages and the gaps %v, want 3 and %v", len(s.Messages), s.Gaps, want)
		}
	})
}

// An error that a reconnect cannot fix ends the subscription.
func TestSDKRefusals(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token", "--api-keys", "sdk:secret-of-sdk")
	token := n.RegisterToken("k", "")
	for _, scheme := range []string{"tcp://", "ws://"} {
		addr := scheme + n.Public[0]
		for _, tt := range []struct {
			name string
			cfg  client.Config
			want error
		}{
			{"a wrong token", client.Config{Addr: addr, Key: "k", Token: "wrong"}, client.ErrToken},
			{"no token", client.Config{Addr: addr, Key: "k"}, client.ErrToken},
			{"a key without tokens", client.Config{Addr: addr, Key: "unknown", Token: token}, client.ErrToken},
		} {
			tt.cfg.After = "0"
			s := testkit.SubscribeSDK(t.Context(), tt.name, tt.cfg)
			<-s.Ended
			if !errors.Is(s.Err, tt.want) || s.Connected != 0 && scheme == "tcp://" {
				t.Errorf("%s, %s: ended with %v, want %v", scheme, tt.name, s.Err, tt.want)
			}
		}
		s := testkit.SubscribeSDK(t.Context(), "a good token", client.Config{Addr: addr, Key: "k", Token: token, After: "0"})
		id := n.Publisher(t).MustPush("k", "hello")
		testkit.Eventually(t, "a good token gets messages", func() bool { return s.Has(id) })
		n.RegisterToken("k", `{"token":"another"}`)
		n.RevokeTokens("k", `{"token":"`+token+`"}`, `{"closed":1,"revoked":1}`)
		<-s.Ended
		if !errors.Is(s.Err, client.ErrToken) {
			t.Errorf("%s: after its token was revoked it ended with %v, want %v", scheme, s.Err, client.ErrToken)
		}
		token = n.RegisterToken("k", "")
	}
	outsider, err := client.NewPublisher(client.PublisherConfig{Addr: "http://" + n.Admin[0], APIKey: "wrong-secret"})
	if err != nil {
		t.Fatal(err)
	}
	_, err = outsider.Push(t.Context(), "k", nil)
	if refusal, ok := errors.AsType[*client.Error](err); !ok || refusal.Code != "api_key_wrong" || refusal.Status != http.StatusUnauthorized {
		t.Errorf("a push with a wrong API key: %v, want api_key_wrong", err)
	}
}

// PushAll returns one result for each message.
func TestSDKPushAll(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-message-bytes", "1000")
	s := testkit.SubscribeSDK(t.Context(), "a client", client.Config{Addr: n.Public[0], Key: "k", After: "0"})
	testkit.Eventually(t, "it is connected", func() bool { return n.MetricValue("gopush_subscribers_total") == 1 })
	results, err := n.Publisher(t).PushAll(t.Context(), []client.Push{
		{Key: "k", Payload: []byte(`{"a":1}`)},
		{Key: "k", Payload: []byte("\x00text"), Expire: client.LiveOnly},
		{Key: "../..", Payload: []byte("x"), Expire: time.Minute},
		{Key: "k", Payload: []byte(strings.Repeat("x", 1001))},
		{Key: "k", Payload: []byte("later")},
	})
	if !errors.Is(err, client.ErrTooLarge) || len(results) != 5 {
		t.Fatalf("PushAll = %v, %v", results, err)
	}
	for i, want := range []struct {
		stored bool
		code   string
	}{{true, ""}, {false, ""}, {true, ""}, {false, client.CodeTooLarge}, {false, client.CodeSkipped}} {
		r, code := results[i], ""
		if refusal, ok := errors.AsType[*client.Error](r.Err); ok {
			code = refusal.Code
		}
		if r.Stored != want.stored || code != want.code {
			t.Errorf("result %d is %+v, want stored %v and error %q", i, r, want.stored, want.code)
		}
	}
	testkit.Eventually(t, "both messages arrive", func() bool { return s.Count() == 2 })
	if first, second := s.Messages[0], s.Messages[1]; string(first.Payload) != `{"a":1}` || first.Text || string(second.Payload) != "\x00text" || !second.Text || first.ID != results[0].ID {
		t.Errorf("got %+v and %+v", first, second)
	}
	n.ExpectInfo("../..", 1, 0)
}
