package test

import (
	"testing"
	"time"

	signer "github.com/golang-jwt/jwt/v5"
)

// SignCentrifuge returns a token for user 42. It is a subscription token for channel or, if channel
// is "", a connection token. channels lists the server-side subscriptions of a connection token.
func SignCentrifuge(t *testing.T, secret, channel string, lifetime time.Duration, channels ...string) string {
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

const OtherSecret = "a secret of another backend"

// shortLifetime is a short token lifetime that still lets a client use the token. Expiry times have
// a resolution of one second.
const shortLifetime = 3 * time.Second

// The client replaces an expiring token with the result of getToken. Its connection and its
// subscription stay open.
func TestCentrifugeTokensExpire(t *testing.T) {
	forEachCentrifugePair(t, JWTSecret, func(t *testing.T, s *CentrifugeServer, kind CentrifugeSDK) {
		key := "$expire-" + kind.Name
		c := kind.Connect(t, CentrifugeRequest{URL: s.Addr, Token: SignCentrifuge(t, JWTSecret, "", -time.Hour), Tokens: []string{
			SignCentrifuge(t, JWTSecret, "", shortLifetime), SignCentrifuge(t, JWTSecret, "", time.Hour),
		}})
		c.Next("token", "") // The first token had already expired.
		c.Next("connected", "")
		c.Do(CentrifugeRequest{
			Do: "subscribe", Channel: key,
			Token:  SignCentrifuge(t, JWTSecret, key, shortLifetime),
			Tokens: []string{SignCentrifuge(t, JWTSecret, key, time.Hour)},
		})
		c.Next("subscribed", key)
		Eventually(t, "the client asks for two tokens", func() bool { return len(c.EventsOf("token", "")) == 2 && len(c.EventsOf("token", key)) == 1 })
		s.PushAll(t, key, NumberRange(1, 3)...)
		c.ExpectMessages(key, NumberRange(1, 3)...)
		if connected, subscribed := c.EventsOf("connected", ""), c.EventsOf("subscribed", key); len(connected) != 1 || len(subscribed) != 1 {
			t.Errorf("connected %d times and subscribed %d times, want once", len(connected), len(subscribed))
		}
	})
}

// A token that is signed with the wrong secret disconnects the client permanently.
func TestCentrifugeWrongToken(t *testing.T) {
	forEachCentrifugePair(t, JWTSecret, func(t *testing.T, s *CentrifugeServer, kind CentrifugeSDK) {
		c := kind.Connect(t, CentrifugeRequest{URL: s.Addr, Token: SignCentrifuge(t, OtherSecret, "", time.Hour)})
		if got := c.Next("disconnected", ""); got.Code != 3500 {
			t.Errorf("disconnected with %d %q, want 3500", got.Code, got.Reason)
		}
	})
}

// Some keys need a subscription token. A subscription without a valid one is rejected, and the
// client's other subscriptions continue.
func TestCentrifugeSubscriptionToken(t *testing.T) {
	forEachCentrifugePair(t, JWTSecret, func(t *testing.T, s *CentrifugeServer, kind CentrifugeSDK) {
		c := kind.Connect(t, CentrifugeRequest{URL: s.Addr, Token: SignCentrifuge(t, JWTSecret, "", time.Hour)})
		open, secret := "open-"+kind.Name, "$secret-"+kind.Name
		c.Subscribe(open)
		for name, token := range map[string]string{
			"none": "", "wrong": SignCentrifuge(t, OtherSecret, secret+"-wrong", time.Hour),
		} {
			key := secret + "-" + name
			c.Do(CentrifugeRequest{Do: "subscribe", Channel: key, Token: token})
			if got := c.Next("unsubscribed", key); got.Code != CentrifugeNotPermitted {
				t.Errorf("%s: unsubscribed with %d %q, want %d", key, got.Code, got.Reason, CentrifugeNotPermitted)
			}
		}
		c.Do(CentrifugeRequest{Do: "subscribe", Channel: secret, Token: SignCentrifuge(t, JWTSecret, secret, time.Hour)})
		c.Next("subscribed", secret)
		for _, key := range []string{open, secret} {
			s.PushAll(t, key, NumberRange(1, 3)...)
			c.ExpectMessages(key, NumberRange(1, 3)...)
		}
	})
}

// A client receives no messages after it unsubscribes. When it subscribes again, it receives the
// messages that it missed.
func TestCentrifugeUnsubscribe(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *CentrifugeServer, kind CentrifugeSDK) {
		key, other := "unsubscribe-"+kind.Name, "other-"+kind.Name
		c := kind.Connect(t, CentrifugeRequest{URL: s.Addr})
		c.Subscribe(key, other)
		s.PushAll(t, key, "1", "2")
		c.ExpectMessages(key, "1", "2")
		c.Do(CentrifugeRequest{Do: "unsubscribe", Channel: key})
		c.Next("unsubscribed", key)
		s.PushAll(t, key, "3", "4")
		s.PushAll(t, other, "1")
		c.ExpectMessages(other, "1")
		c.ExpectMessages(key, "1", "2")
		c.Do(CentrifugeRequest{Do: "resubscribe", Channel: key})
		s.PushAll(t, key, "5")
		c.ExpectMessages(key, NumberRange(1, 5)...)
	})
}

// The server subscribes a client to the keys that its connection token names. It does so again
// after a reconnect, and the client then receives the messages that it missed.
func TestCentrifugeServerSideSubscriptions(t *testing.T) {
	forEachCentrifugePair(t, JWTSecret, func(t *testing.T, s *CentrifugeServer, kind CentrifugeSDK) {
		first, second := "$first-"+kind.Name, "$second-"+kind.Name
		c := kind.Connect(t, CentrifugeRequest{URL: s.Addr, Token: SignCentrifuge(t, JWTSecret, "", time.Hour, first, second)})
		c.AwaitSubscribed(first, 1)
		c.AwaitSubscribed(second, 1)
		for _, key := range []string{first, second} {
			s.PushAll(t, key, NumberRange(1, 3)...)
			c.ExpectMessages(key, NumberRange(1, 3)...)
		}
		c.Do(CentrifugeRequest{Do: "disconnect"})
		c.Next("disconnected", "")
		s.PushAll(t, first, NumberRange(4, 100)...)
		c.Do(CentrifugeRequest{Do: "reconnect"})
		c.AwaitSubscribed(second, 2)
		s.PushAll(t, second, NumberRange(4, 6)...)
		c.ExpectMessages(first, NumberRange(1, 100)...)
		c.ExpectMessages(second, NumberRange(1, 6)...)
	})
}
