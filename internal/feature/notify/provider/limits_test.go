package provider

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"gopush/internal/message"
)

// These tests build requests, but their providers have no client with which to send them.

func TestAppleJWTIsRenewedEvery20To60Minutes(t *testing.T) {
	t.Parallel()
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	for _, isRejected := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p, token, issued := newAPNs(Config{Key: key}, nil), "", 0
			for minute := range 200 {
				r, err := p.NewRequest(t.Context(), &Notification{})
				if err != nil {
					t.Fatal(err)
				}
				// Only the first rejection causes a renewal at once.
				if age, isNew := minute-issued, bearerOf(r) != token; age >= 60 || isNew && age < 20 && minute > 1 {
					t.Fatalf("in minute %d, the JWT is %d minutes old; renewed: %v", minute, age, isNew)
				} else if isNew {
					token, issued = bearerOf(r), minute
				}
				if isRejected {
					p.bearer.reject(r)
				}
				time.Sleep(time.Minute) // The bubble's clock is simulated.
			}
		})
	}
}

func TestTokenIsUsedUntilItExpiresIfRenewalsFail(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		b := newBearer(0, func(context.Context) (string, time.Duration, error) {
			requests++
			if requests > 1 {
				return "", 0, context.DeadlineExceeded
			}
			return "first", time.Hour, nil
		})
		for minute := range 62 {
			token, err := b.get(t.Context())
			synctest.Wait()
			if isValid := minute < 60; (token == "first") != isValid || (err == nil) != isValid || (requests > 1) != (minute >= 45) {
				t.Fatalf("in minute %d, get returned %q, %v after %d requests", minute, token, err, requests)
			}
			time.Sleep(time.Minute) // The bubble's clock is simulated.
		}
	})
}

func TestExpoGetsAtMost600RequestsASecond(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, began := newExpo(Config{}, expoClients{}), time.Now()
		for range 601 {
			go p.NewRequest(t.Context(), &Notification{})
		}
		synctest.Wait()
		_, err := p.NewRequest(t.Context(), &Notification{})
		if took := time.Since(began); err != nil || took < time.Second || took > 2*time.Second {
			t.Errorf("a request behind 601 others returned %v after %v, want a wait of 1 to 2 s", err, took)
		}
	})
}

func FuzzContentFits(f *testing.F) {
	f.Add(`{"title":"🇩🇪🇩🇪","text":"`+strings.Repeat("é", 300)+`"}`, `{"apns":{"aps":1,"sound":{},"headers":[]},"fcm":{"android":null,"data":[]}}`)
	f.Add("text", `{"apns":{"a":"`+strings.Repeat("x", 600)+`"}}`)
	f.Fuzz(func(t *testing.T, payload, options string) {
		const limit = 500
		for _, build := range []func(*content, string) object{(*content).fcmMessage, (*content).expoMessage} {
			c := new(Config).newContent(&Notification{Message: &message.Message{Key: "k", Payload: []byte(payload)}, Options: []byte(options)})
			body, err := c.fit(limit, func() object { return build(c, "token") })
			if err != nil || len(body) > limit || !json.Valid(body) || !utf8.ValidString(c.title+c.body) {
				t.Errorf("fit returned %s, %v", body, err)
			}
		}
	})
}
