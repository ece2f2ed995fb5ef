package client_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit/testenv"
)

func TestSignToken(t *testing.T) {
	t.Parallel()
	p := must(client.NewPublisher(client.PublisherConfig{JWTSecret: "secret"}))
	token := must(p.SignToken("42", client.ForKey("k"), client.AllowPublish(), client.Claim("sub", "admin"), client.Claim("exp", nil)))
	var claims struct {
		Sub, Channel string
		Iat, Exp     int
		Allow        []string
	}
	wantError(t, "decode", json.Unmarshal(must(base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])), &claims), nil)
	equal(t, "claims", []any{claims.Sub, claims.Channel, claims.Exp - claims.Iat}, []any{"42", "k", 600})
	equal(t, "the claim allow", claims.Allow, []string{"pub"})

	fails := func(_ string, err error) bool { return err != nil }
	equal(t, "an empty key fails", fails(p.SignToken("42", client.ForKey(""))), true)
	equal(t, "publishing without a key fails", fails(p.SignToken("42", client.AllowPublish())), true)
	equal(t, "no lifetime fails", fails(p.SignToken("42", client.ValidFor(0))), true)
	equal(t, "an invalid user fails", fails(p.SignToken("\xff")), true)
	equal(t, "an anonymous user fails", fails(p.SignToken("")), false)
	equal(t, "no secret fails", fails(must(client.NewPublisher(client.PublisherConfig{})).SignToken("42")), true)
}

func TestSubscriberContinuesWhenItsTokenExpires(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := start(t, `auth = "token"`)
	for _, key := range []string{"tcp", "ws"} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var calls int
			cfg := client.Config{Addr: key + "://" + n.PublicAddr, Key: key, Device: "phone", Token: "outdated"}
			// Each call pushes a message while the subscriber has no valid token.
			cfg.GetToken = func(ctx context.Context) (string, error) {
				calls++
				if _, err := n.Backend.PushJSON(ctx, key, calls); err != nil || calls == 2 {
					return "", errors.New("the backend is down")
				}
				lifetime := time.Hour
				if calls == 1 {
					lifetime = 15 * time.Second // Subscribe fails if a new token expires before its first use.
				}
				return n.Backend.SignToken("42", client.ForKey(key), client.ValidFor(lifetime))
			}
			var got string
			wantError(t, "Subscribe", client.Subscribe(ctx, cfg, func(m client.Message) error {
				got += string(m.Payload)
				if len(got) == 3 {
					cancel()
				}
				return nil
			}), context.Canceled)
			equal(t, "messages", got, "123")
			equal(t, "unacknowledged messages", must(n.Backend.Receipts(t.Context(), key, "42"))[0].Unread, 0)
		})
	}
}

func TestSubscriberEndsWithoutAValidNewToken(t *testing.T) {
	t.Parallel()
	n := start(t, `auth = "token"`)
	for _, device := range []string{"", "phone"} {
		for _, err := range []error{nil, client.ErrToken} {
			calls := 0
			cfg := client.Config{Addr: n.PublicAddr, Key: "k", Device: device, GetToken: func(context.Context) (string, error) {
				calls++
				return "wrong", err
			}}
			wantError(t, "Subscribe", client.Subscribe(t.Context(), cfg, nil), client.ErrToken)
			equal(t, "calls of GetToken", calls, 1)
		}
	}
}
