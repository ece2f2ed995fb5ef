package clients

import (
	"testing"
	"time"

	"gopush/internal/testkit"
)

// shortLifetime is a short token lifetime that still lets a client use the token. Expiry times have
// a resolution of one second.
const shortLifetime = 3 * time.Second

// The client replaces an expiring token with the result of getToken. Its connection and its
// subscription stay open.
func TestCentrifugeTokensExpire(t *testing.T) {
	forEachCentrifugePair(t, testkit.JWTSecret, func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		key := "$expire-" + kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr, Token: testkit.SignCentrifuge(t, testkit.JWTSecret, "", -time.Hour), Tokens: []string{
			testkit.SignCentrifuge(t, testkit.JWTSecret, "", shortLifetime), testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour),
		}})
		c.Next("token", "") // The first token had already expired.
		c.Next("connected", "")
		lifetime := shortLifetime
		if s.Name != "reference" {
			// The reference server grants a subscription a grace period. gopush instead asks for the
			// new token a third of the lifetime early, and that third must outlast a stall.
			lifetime *= 3
		}
		c.Do(testkit.CentrifugeRequest{
			Do: "subscribe", Channel: key,
			Token:  testkit.SignCentrifuge(t, testkit.JWTSecret, key, lifetime),
			Tokens: []string{testkit.SignCentrifuge(t, testkit.JWTSecret, key, time.Hour)},
		})
		c.Next("subscribed", key)
		testkit.Eventually(t, "the client asks for two tokens", func() bool { return len(c.EventsOf("token", "")) == 2 && len(c.EventsOf("token", key)) == 1 })
		s.PushAll(t, key, testkit.NumberRange(1, 3)...)
		c.ExpectMessages(key, testkit.NumberRange(1, 3)...)
		if connected, subscribed := c.EventsOf("connected", ""), c.EventsOf("subscribed", key); len(connected) != 1 || len(subscribed) != 1 {
			t.Errorf("connected %d times and subscribed %d times, want once", len(connected), len(subscribed))
		}
	})
}

// A token that is signed with the wrong secret disconnects the client permanently.
func TestCentrifugeWrongToken(t *testing.T) {
	forEachCentrifugePair(t, testkit.JWTSecret, func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr, Token: testkit.SignCentrifuge(t, testkit.OtherSecret, "", time.Hour)})
		if got := c.Next("disconnected", ""); got.Code != 3500 {
			t.Errorf("disconnected with %d %q, want 3500", got.Code, got.Reason)
		}
	})
}

// Some keys need a subscription token. A subscription without a valid one is rejected, and the
// client's other subscriptions continue.
func TestCentrifugeSubscriptionToken(t *testing.T) {
	forEachCentrifugePair(t, testkit.JWTSecret, func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr, Token: testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)})
		open, secret := "open-"+kind.Name, "$secret-"+kind.Name
		c.Subscribe(open)
		for name, token := range map[string]string{
			"none": "", "wrong": testkit.SignCentrifuge(t, testkit.OtherSecret, secret+"-wrong", time.Hour),
		} {
			key := secret + "-" + name
			c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: key, Token: token})
			if got := c.Next("unsubscribed", key); got.Code != testkit.CentrifugeNotPermitted {
				t.Errorf("%s: unsubscribed with %d %q, want %d", key, got.Code, got.Reason, testkit.CentrifugeNotPermitted)
			}
		}
		c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: secret, Token: testkit.SignCentrifuge(t, testkit.JWTSecret, secret, time.Hour)})
		c.Next("subscribed", secret)
		for _, key := range []string{open, secret} {
			s.PushAll(t, key, testkit.NumberRange(1, 3)...)
			c.ExpectMessages(key, testkit.NumberRange(1, 3)...)
		}
	})
}

// A client receives no messages after it unsubscribes. When it subscribes again, it receives the
// messages that it missed.
func TestCentrifugeUnsubscribe(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		key, other := "unsubscribe-"+kind.Name, "other-"+kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr})
		c.Subscribe(key, other)
		s.PushAll(t, key, "1", "2")
		c.ExpectMessages(key, "1", "2")
		c.Do(testkit.CentrifugeRequest{Do: "unsubscribe", Channel: key})
		c.Next("unsubscribed", key)
		s.PushAll(t, key, "3", "4")
		s.PushAll(t, other, "1")
		c.ExpectMessages(other, "1")
		c.ExpectMessages(key, "1", "2")
		c.Do(testkit.CentrifugeRequest{Do: "resubscribe", Channel: key})
		s.PushAll(t, key, "5")
		c.ExpectMessages(key, testkit.NumberRange(1, 5)...)
	})
}

// The server subscribes a client to the keys that its connection token names. It does so again
// after a reconnect, and the client then receives the messages that it missed.
func TestCentrifugeServerSideSubscriptions(t *testing.T) {
	forEachCentrifugePair(t, testkit.JWTSecret, func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		first, second := "$first-"+kind.Name, "$second-"+kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr, Token: testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, first, second)})
		c.AwaitSubscribed(first, 1)
		c.AwaitSubscribed(second, 1)
		for _, key := range []string{first, second} {
			s.PushAll(t, key, testkit.NumberRange(1, 3)...)
			c.ExpectMessages(key, testkit.NumberRange(1, 3)...)
		}
		c.Do(testkit.CentrifugeRequest{Do: "disconnect"})
		c.Next("disconnected", "")
		s.PushAll(t, first, testkit.NumberRange(4, 100)...)
		c.Do(testkit.CentrifugeRequest{Do: "reconnect"})
		c.AwaitSubscribed(second, 2)
		s.PushAll(t, second, testkit.NumberRange(4, 6)...)
		c.ExpectMessages(first, testkit.NumberRange(1, 100)...)
		c.ExpectMessages(second, testkit.NumberRange(1, 6)...)
	})
}
