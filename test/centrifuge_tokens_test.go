package test

import (
	"testing"
	"time"

	signer "github.com/golang-jwt/jwt/v5"
)

// signCentrifuge returns a token for user 42. It is a subscription token for channel or, if channel
// is "", a connection token. channels lists the server-side subscriptions of a connection token.
func signCentrifuge(t *testing.T, secret, channel string, lifetime time.Duration, channels ...string) string {
	t.Helper()
	claims := signer.MapClaims{"sub": "42", "exp": time.Now().Add(lifetime).Unix()}
	if channel != "" {
		claims["channel"] = channel
	}
	if channels != nil {
		claims["channels"] = channels
	}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

const otherSecret = "a secret of another backend"

// shortLifetime is a short token lifetime that still lets a client use the token. Expiry times have
// a resolution of one second.
const shortLifetime = 3 * time.Second

// The client replaces an expiring token with the result of getToken. Its connection and its
// subscription stay open.
func TestCentrifugeTokensExpire(t *testing.T) {
	forEachCentrifugePair(t, jwtSecret, func(t *testing.T, s *centrifugeServer, kind centrifugeSDK) {
		key := "$expire-" + kind.name
		c := kind.connect(t, centrifugeRequest{URL: s.addr, Token: signCentrifuge(t, jwtSecret, "", -time.Hour), Tokens: []string{
			signCentrifuge(t, jwtSecret, "", shortLifetime), signCentrifuge(t, jwtSecret, "", time.Hour),
		}})
		c.next("token", "") // The first token had already expired.
		c.next("connected", "")
		c.do(centrifugeRequest{
			Do: "subscribe", Channel: key,
			Token:  signCentrifuge(t, jwtSecret, key, shortLifetime),
			Tokens: []string{signCentrifuge(t, jwtSecret, key, time.Hour)},
		})
		c.next("subscribed", key)
		eventually(t, "the client asks for two tokens", func() bool { return len(c.eventsOf("token", "")) == 2 && len(c.eventsOf("token", key)) == 1 })
		s.pushAll(t, key, numberRange(1, 3)...)
		c.expectMessages(key, numberRange(1, 3)...)
		if connected, subscribed := c.eventsOf("connected", ""), c.eventsOf("subscribed", key); len(connected) != 1 || len(subscribed) != 1 {
			t.Errorf("connected %d times and subscribed %d times, want once", len(connected), len(subscribed))
		}
	})
}

// A token that is signed with the wrong secret disconnects the client permanently.
func TestCentrifugeWrongToken(t *testing.T) {
	forEachCentrifugePair(t, jwtSecret, func(t *testing.T, s *centrifugeServer, kind centrifugeSDK) {
		c := kind.connect(t, centrifugeRequest{URL: s.addr, Token: signCentrifuge(t, otherSecret, "", time.Hour)})
		if got := c.next("disconnected", ""); got.Code != 3500 {
			t.Errorf("disconnected with %d %q, want 3500", got.Code, got.Reason)
		}
	})
}

// Some keys need a subscription token. A subscription without a valid one is rejected, and the
// client's other subscriptions continue.
func TestCentrifugeSubscriptionToken(t *testing.T) {
	forEachCentrifugePair(t, jwtSecret, func(t *testing.T, s *centrifugeServer, kind centrifugeSDK) {
		c := kind.connect(t, centrifugeRequest{URL: s.addr, Token: signCentrifuge(t, jwtSecret, "", time.Hour)})
		open, secret := "open-"+kind.name, "$secret-"+kind.name
		c.subscribe(open)
		for name, token := range map[string]string{
			"none": "", "wrong": signCentrifuge(t, otherSecret, secret+"-wrong", time.Hour),
		} {
			key := secret + "-" + name
			c.do(centrifugeRequest{Do: "subscribe", Channel: key, Token: token})
			if got := c.next("unsubscribed", key); got.Code != centrifugeNotPermitted {
				t.Errorf("%s: unsubscribed with %d %q, want %d", key, got.Code, got.Reason, centrifugeNotPermitted)
			}
		}
		c.do(centrifugeRequest{Do: "subscribe", Channel: secret, Token: signCentrifuge(t, jwtSecret, secret, time.Hour)})
		c.next("subscribed", secret)
		for _, key := range []string{open, secret} {
			s.pushAll(t, key, numberRange(1, 3)...)
			c.expectMessages(key, numberRange(1, 3)...)
		}
	})
}

// A client receives no messages after it unsubscribes. When it subscribes again, it receives the
// messages that it missed.
func TestCentrifugeUnsubscribe(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *centrifugeServer, kind centrifugeSDK) {
		key, other := "unsubscribe-"+kind.name, "other-"+kind.name
		c := kind.connect(t, centrifugeRequest{URL: s.addr})
		c.subscribe(key, other)
		s.pushAll(t, key, "1", "2")
		c.expectMessages(key, "1", "2")
		c.do(centrifugeRequest{Do: "unsubscribe", Channel: key})
		c.next("unsubscribed", key)
		s.pushAll(t, key, "3", "4")
		s.pushAll(t, other, "1")
		c.expectMessages(other, "1")
		c.expectMessages(key, "1", "2")
		c.do(centrifugeRequest{Do: "resubscribe", Channel: key})
		s.pushAll(t, key, "5")
		c.expectMessages(key, numberRange(1, 5)...)
	})
}

// The server subscribes a client to the keys that its connection token names. It does so again
// after a reconnect, and the client then receives the messages that it missed.
func TestCentrifugeServerSideSubscriptions(t *testing.T) {
	forEachCentrifugePair(t, jwtSecret, func(t *testing.T, s *centrifugeServer, kind centrifugeSDK) {
		first, second := "$first-"+kind.name, "$second-"+kind.name
		c := kind.connect(t, centrifugeRequest{URL: s.addr, Token: signCentrifuge(t, jwtSecret, "", time.Hour, first, second)})
		c.awaitSubscribed(first, 1)
		c.awaitSubscribed(second, 1)
		for _, key := range []string{first, second} {
			s.pushAll(t, key, numberRange(1, 3)...)
			c.expectMessages(key, numberRange(1, 3)...)
		}
		c.do(centrifugeRequest{Do: "disconnect"})
		c.next("disconnected", "")
		s.pushAll(t, first, numberRange(4, 100)...)
		c.do(centrifugeRequest{Do: "reconnect"})
		c.awaitSubscribed(second, 2)
		s.pushAll(t, second, numberRange(4, 6)...)
		c.expectMessages(first, numberRange(1, 100)...)
		c.expectMessages(second, numberRange(1, 6)...)
	})
}
