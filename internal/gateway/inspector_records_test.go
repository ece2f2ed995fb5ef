package gateway

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// newRecordedClient returns a subscriber of the key "k" whose subscriptions are recorded.
func newRecordedClient(t *testing.T) *observedClient {
	f := newObservedClient(t)
	f.g.cfg.Records = records.Open(records.Config{Retention: time.Hour, MaxBytes: 1 << 30})
	var running sync.WaitGroup
	running.Go(func() { f.g.cfg.Records.Run(t.Context()) })
	t.Cleanup(running.Wait)
	f.join(Join{Key: "k"})
	return f
}

// closeForRecord closes the connection, and returns the only record of key.
func (f *observedClient) closeForRecord(why Reason, key string) records.Record {
	f.t.Helper()
	f.closeNow(f.session.c, why)
	found, _, err := f.g.cfg.Records.Find(f.t.Context(), records.Query{Key: key, Limit: 10}, func(uint64) bool { return false })
	if len(found) != 1 || err != nil {
		f.t.Fatalf("the records of %q are %+v, %v, want one", key, found, err)
	}
	return found[0]
}

func TestSecondWayOfSubscribingToAKeyAddsNoRecord(t *testing.T) {
	t.Parallel()
	f := newRecordedClient(t)
	f.push("k", "x")
	f.turn()
	sent := f.session.Position()
	f.join(Join{Key: "k", Way: Shard})
	if got := f.closeForRecord(PeerClosed, "k"); got.Sent != sent {
		t.Errorf("the record is %+v, want the message %d as sent", got, sent)
	}
}

func TestLateUserIsRecordedAfterTheFirstSubscriptionHasEnded(t *testing.T) {
	t.Parallel()
	f := newRecordedClient(t)
	f.join(Join{Key: "other"})
	f.session.Unsubscribe("k", Live)
	f.session.SetIdentity(message.Identity{User: "ann"})
	f.session.ReportUser()
	if got := f.closeForRecord(PeerClosed, "other"); got.User != records.UserOf("ann") {
		t.Errorf("the record is %+v, want the user ann", got)
	}
}

func TestRecordOfHeartbeatTimeoutSaysHowLongTheClientWasSilent(t *testing.T) {
	t.Parallel()
	f := newRecordedClient(t)
	f.start = f.start.Add(-time.Minute)
	if got := f.closeForRecord(HeartbeatTimeout, "k"); got.Silent < time.Minute {
		t.Errorf("the record is %+v, want a silence of a minute", got)
	}
}

func TestKeysBeyondTheLimitOfAConnectionShareOneRecord(t *testing.T) {
	t.Parallel()
	for key, wantUncertain := range map[string]bool{"last": false, "beyond": true} {
		f := newRecordedClient(t)
		for i := range maxRecorded - 2 {
			f.join(Join{Key: strconv.Itoa(i)})
		}
		var joins []Join
		for _, name := range []string{"k", "last", "beyond", "far beyond"} { // The client already has "k".
			joins = append(joins, Join{Key: name, Encoding: plain{}})
		}
		f.run(func() { f.subs.Subscribe(f.loop, f.session.c, joins) })

		if got := f.closeForRecord(PeerClosed, key); got.IsKeyUncertain != wantUncertain {
			t.Errorf("the record of %q is %+v, want IsKeyUncertain to be %t", key, got, wantUncertain)
		}
	}
}

func TestRecordOfClientBehindAProxySaysHowLongItHasBeenSilent(t *testing.T) {
	t.Parallel()
	f := newRecordedClient(t)
	f.peers.SetOrigin(f.session.c, origin{forwarded: true})
	f.start = f.start.Add(-time.Minute)
	if got := f.inspector.currentRecord(f.loop, f.session.c, "k"); got.Silent < time.Minute {
		t.Errorf("the record is %+v, want a silence of a minute", got)
	}
}

func TestEndOfAClientWithOnlyAPatternIsRecorded(t *testing.T) {
	t.Parallel()
	f := newRecordedClient(t)
	f.session.Unsubscribe("k", Live)
	f.join(Join{Key: "news*", Way: Pattern})
	if got := f.closeForRecord(Kicked, "news"); got.Reason != Kicked.String() {
		t.Errorf("the record is %+v, want the reason %q", got, Kicked)
	}
}

func TestRequestThatReachesNoLoopIsRecordedWithItsProtocol(t *testing.T) {
	t.Parallel()
	f := newRecordedClient(t)
	f.g.protocolName = func(Protocol, bool) string { return "stream" }
	f.g.RejectSubscribers(new(Rejection))
	if err := f.ln.Subscribe(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil), plainProtocol{}, nil, []Join{{Key: "news"}}); err == nil {
		t.Fatal("a draining node accepts a subscriber")
	}
	if got := f.closeForRecord(PeerClosed, "news"); got.Reason != Draining.String() || got.Protocol != "stream" {
		t.Errorf("the record is %+v, want the reason %q and the protocol stream", got, Draining)
	}
}

func TestRefusalBecauseOfAnotherKeyDoesNotBlameTheToken(t *testing.T) {
	t.Parallel()
	got := refusalOf(&Join{Err: OfOtherKey{message.ErrToken}}, new(records.Connection), TokenRefused)
	if got.Reason != records.OtherKeyRefused || got.Err != nil {
		t.Errorf("the refusal is %+v, want the reason %q and no error", got, records.OtherKeyRefused)
	}
}
