package clients

import (
	"testing"

	"gopush/internal/testkit"
)

// Clients can publish to the keys that the rules allow. The server rejects other publishes and
// unsupported requests, and the client stays connected.
func TestCentrifugeRequests(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr})
		open, closed := "chat:"+kind.Name, "requests-"+kind.Name
		c.Subscribe(open, closed)
		for _, tt := range []struct {
			request testkit.CentrifugeRequest
			code    int
		}{
			{testkit.CentrifugeRequest{Do: "publish", Channel: open, Data: `{"from":"me"}`}, 0},
			{testkit.CentrifugeRequest{Do: "publish", Channel: closed, Data: `1`}, testkit.CentrifugeNotPermitted},
			{testkit.CentrifugeRequest{Do: "rpc", Method: "sum", Data: `[1,2]`}, testkit.CentrifugeNotAvailable},
			{testkit.CentrifugeRequest{Do: "presence", Channel: open}, testkit.CentrifugeNotAvailable},
			{testkit.CentrifugeRequest{Do: "publish", Channel: open, Data: `"🐎"`}, 0},
		} {
			if got := c.Ask(tt.request); got.Code != tt.code {
				t.Errorf("%s %s: got the code %d %q, want %d", tt.request.Do, tt.request.Channel, got.Code, got.Reason, tt.code)
			}
		}
		s.PushAll(t, open, `"end"`)
		s.PushAll(t, closed, `"end"`)
		c.ExpectMessages(open, `{"from":"me"}`, `"🐎"`, `"end"`)
		c.ExpectMessages(closed, `"end"`)
		if again := c.EventsOf("connecting", ""); len(again) != 1 {
			t.Errorf("the client connected %d times, want once", len(again))
		}
	})
}

// Messages that a client publishes without waiting for answers keep their order.
func TestCentrifugePublishesInOrder(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		key := "chat:order-" + kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr})
		c.Subscribe(key)
		for _, data := range testkit.NumberRange(1, 200) {
			c.Do(testkit.CentrifugeRequest{Do: "publish", Channel: key, Data: data})
		}
		c.ExpectMessages(key, testkit.NumberRange(1, 200)...)
		for range 200 {
			if got := c.Next("published", ""); got.Code != 0 {
				t.Fatalf("published with %s", got.Line)
			}
		}
	})
}
