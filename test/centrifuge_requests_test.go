package test

import "testing"

// These are error codes of the Centrifuge protocol.
const (
	CentrifugeNotPermitted = 103
	CentrifugeNotAvailable = 108
)

// Clients can publish to the keys that the rules allow. The server rejects other publishes and
// unsupported requests, and the client stays connected.
func TestCentrifugeRequests(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *CentrifugeServer, kind CentrifugeSDK) {
		c := kind.Connect(t, CentrifugeRequest{URL: s.Addr})
		open, closed := "chat:"+kind.Name, "requests-"+kind.Name
		c.Subscribe(open, closed)
		for _, tt := range []struct {
			request CentrifugeRequest
			code    int
		}{
			{CentrifugeRequest{Do: "publish", Channel: open, Data: `{"from":"me"}`}, 0},
			{CentrifugeRequest{Do: "publish", Channel: closed, Data: `1`}, CentrifugeNotPermitted},
			{CentrifugeRequest{Do: "rpc", Method: "sum", Data: `[1,2]`}, CentrifugeNotAvailable},
			{CentrifugeRequest{Do: "presence", Channel: open}, CentrifugeNotAvailable},
			{CentrifugeRequest{Do: "publish", Channel: open, Data: `"🐎"`}, 0},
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
	forEachCentrifugePair(t, "", func(t *testing.T, s *CentrifugeServer, kind CentrifugeSDK) {
		key := "chat:order-" + kind.Name
		c := kind.Connect(t, CentrifugeRequest{URL: s.Addr})
		c.Subscribe(key)
		for _, data := range NumberRange(1, 200) {
			c.Do(CentrifugeRequest{Do: "publish", Channel: key, Data: data})
		}
		c.ExpectMessages(key, NumberRange(1, 200)...)
		for range 200 {
			if got := c.Next("published", ""); got.Code != 0 {
				t.Fatalf("published with %s", got.Line)
			}
		}
	})
}
