package webpush

import (
	"cmp"
	"crypto/ecdh"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"gopush/internal/base/charset"
)

// Subscription is the JSON of a browser's PushSubscription. Other members are ignored, because
// browsers may add some.
type Subscription struct {
	Endpoint string `json:"endpoint"`
	Keys     struct {
		P256DH string `json:"p256dh"`
		Auth   string `json:"auth"`
	} `json:"keys"`
	// Server libraries keep a subscription with the keys at the top level, under these names.
	P256DH, Auth, PublicKey, AuthToken string
}

var (
	errSubscription = errors.New(`the body must be the JSON of a PushSubscription, such as {"endpoint":"https://…","keys":{"p256dh":"…","auth":"…"}}`)
	errPublicKey    = errors.New("keys.p256dh must be an uncompressed P-256 public key (65 bytes) in base64url")
	errAuthSecret   = errors.New("keys.auth must be 16 bytes in base64url")
)

// ParseSubscription parses the body of a request. It does not check the endpoint or the keys.
func ParseSubscription(body []byte) (p Subscription, err error) {
	text, err := charset.Decode(body)
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	switch {
	case err != nil:
		return p, fmt.Errorf("%w: %.200s", errSubscription, err.Error())
	case p.Endpoint == "":
		return p, fmt.Errorf("%w: it has no endpoint", errSubscription)
	}
	return p, nil
}

// BrowserKeys returns the keys of p, or an error if they cannot be used for encryption.
func (p *Subscription) BrowserKeys() (BrowserKeys, error) {
	keys := BrowserKeys{Public: decodeBase64(cmp.Or(p.Keys.P256DH, p.P256DH, p.PublicKey)), Auth: decodeBase64(cmp.Or(p.Keys.Auth, p.Auth, p.AuthToken))}
	if _, err := ecdh.P256().NewPublicKey(keys.Public); err != nil {
		return keys, errPublicKey
	}
	if len(keys.Auth) != authSecretBytes {
		return keys, errAuthSecret
	}
	return keys, nil
}

// decodeBase64 decodes text, or returns nil if it is invalid. It accepts the standard and the URL
// alphabet, with or without padding, because some web pages encode the result of
// PushSubscription.getKey themselves.
func decodeBase64(text string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(text, "=")))
	if err != nil {
		return nil
	}
	return b
}
