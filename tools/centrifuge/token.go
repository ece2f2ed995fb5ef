package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"

	"github.com/centrifugal/centrifuge"
)

// claims holds the claims of a token.
type claims struct {
	User     string   `json:"sub"`
	Channel  string   `json:"channel"`
	Channels []string `json:"channels"` // server-side subscriptions
	Expires  int64    `json:"exp"`      // Unix time; 0 means no expiry

	Info json.RawMessage `json:"info"` // describes the user to other clients
}

// verify checks the HS256 signature and the expiry of a JWT and returns its claims. Its errors can
// be sent to clients.
func verify(secret []byte, token string) (c claims, err error) {
	signed, signature, _ := cutLast(token, ".")
	_, payload, _ := strings.Cut(signed, ".")
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(signed))
	got, err := base64.RawURLEncoding.DecodeString(signature)
	if err != nil || !hmac.Equal(got, mac.Sum(nil)) {
		return claims{}, centrifuge.DisconnectInvalidToken
	}
	text, err := base64.RawURLEncoding.DecodeString(payload)
	if err != nil || json.Unmarshal(text, &c) != nil {
		return claims{}, centrifuge.DisconnectInvalidToken
	}
	if c.Expires > 0 && c.Expires <= time.Now().Unix() {
		return claims{}, centrifuge.ErrorTokenExpired
	}
	return c, nil
}

// cutLast is strings.Cut at the last sep.
func cutLast(s, sep string) (before, after string, found bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}
