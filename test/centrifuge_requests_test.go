package test

import "testing"

// These are error codes of the Centrifuge protocol.
const (
	centrifugeNotPermitted = 103
	centrifugeNotAvailable = 108
)

// Clients can publish to the keys that the rules allow. The server rejects other publishes and
// unsupported requests, and the client stays connected.
func TestCentrifugeRequests(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *centrifugeServer, kind centrifugeSDK) {
		c := kind.connect(t, centrifugeRequest{URL: s.addr})
		open, closed := "chat:"+kind.name, "requests-"+kind.name
		c.subscribe(open, closed)
		for _, tt := range []struct {
			request centrifugeRequest
			code    int
		}{
			{centrifugeRequest{Do: "publish", Channel: open, Data: `{"from":"me"}`}, 0},
			{centrifugeRequest{Do: "publish", Channel: closed, Data: `1`}, centrifugeNotPermitted},
			{centrifugeRequest{Do: "rpc", Method: "sum", Data: `[1,2]`}, centrifugeNotAvailable},
			{centrifugeRequest{Do: "presence", Channel: open}, centrifugeNotAvailable},
			{centrifugeRequest{Do: "publish", Channel: open, Data: `"🐎"`}, 0},
		} {
			if got := c.ask(tt.request); got.Code != tt.code {
				t.Errorf("%s %s: got the code %d %q, want %d", tt.request.Do, tt.request.Channel, got.Code, got.Reason, tt.code)
			}
		}
		s.pushAll(t, open, `"end"`)
		s.pushAll(t, closed, `"end"`)
		c.expectMessages(open, `{"from":"me"}`, `"🐎"`, `"end"`)
		c.expectMessages(closed, `"end"`)
		if again := c.eventsOf("connecting", ""); len(again) != 1 {
			t.Errorf("the client connected %d times, want once", len(again))
		}
	})
}

// Messages that a client publishes without waiting for answers keep their order.
func TestCentrifugePublishesInOrder(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *centrifugeServer, kind centrifugeSDK) {
		key := "chat:order-" + kind.name
		c := kind.connect(t, centrifugeRequest{URL: s.addr})
		c.subscribe(key)
		for _, data := range numberRange(1, 200) {
			c.do(centrifugeRequest{Do: "publish", Channel: key, Data: data})
		}
		c.expectMessages(key, numberRange(1, 200)...)
		for range 200 {
			if got := c.next("published", ""); got.Code != 0 {
				t.Fatalf("published with %s", got.line)
			}
		}
	})
}
