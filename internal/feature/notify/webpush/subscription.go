package webpush

import (
	"cmp"
	"crypto/ecdh"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"gopush/internal/base/charset"
	"gopush/internal/message"
)

// subscription is the registration of one browser for one key, or of a phone for all keys of its
// user. The store keeps it as JSON.
type subscription struct {
	Endpoint   string      `json:"endpoint"` // or the token of an app
	Keys       browserKeys `json:"keys,omitzero"`
	Credential credential  `json:"grant"`

	// Only phones have the following four fields.
	App        string `json:"app,omitempty"` // empty for a browser
	Secret     string `json:"secret,omitempty"`
	IsImported bool   `json:"is_imported,omitempty"`
	Since      int64  `json:"since,omitempty"` // like the field "renewed", but a renewal keeps it

	// The following fields are not in the JSON. They come from the set, name, version and expiry of
	// the store's item.
	key     string
	id      subscriptionID
	renewed int64 // when the browser last registered, in Unix milliseconds
	expires time.Time
	// isDamaged means that the item cannot be decoded. The subscription gets no notifications.
	isDamaged bool
	isCharged bool // a client is registering the phone, and not a backend
	isRemoved bool // the node has removed the subscription because of an answer
}

// subscriptionID identifies a subscription within its key. It is the ID of the owner followed by a
// hash of the endpoint. A client cannot choose the first part, so it can reach only its own
// subscriptions. For a phone, the hash is longer; see phoneID.
type subscriptionID string

const (
	ownerIDBytes        = 32
	subscriptionIDBytes = ownerIDBytes + 16
	phoneIDBytes        = 2 * sha256.Size
)

func newSubscriptionID(owner message.Holder, endpoint string) subscriptionID {
	hash := sha256.Sum256([]byte(endpoint))
	return subscriptionID(ownerID(owner) + hex.EncodeToString(hash[:(subscriptionIDBytes-ownerIDBytes)/2]))
}

// ownerID returns a text of fixed length that stands for a user, or for a token without a user.
func ownerID(owner message.Holder) string {
	hash := sha256.Sum256([]byte(strconv.FormatUint(owner.Token, 10) + " " + owner.User))
	return hex.EncodeToString(hash[:ownerIDBytes/2])
}

func (id subscriptionID) owner() string  { return string(id[:ownerIDBytes]) }
func (id subscriptionID) device() string { return string(id[ownerIDBytes:]) }
func (id subscriptionID) isPhone() bool  { return len(id) == ownerIDBytes+phoneIDBytes }

// prefixOf returns the prefix of the subscription IDs of user, or of all IDs if user is empty.
func prefixOf(user string) string {
	if user == "" {
		return ""
	}
	return userID(user)
}

// pushSubscription is the JSON of a browser's PushSubscription. Other members are ignored, because
// browsers may add some.
type pushSubscription struct {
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

// parsePushSubscription parses the body of a request. It does not check the endpoint or the keys.
func parsePushSubscription(body []byte) (p pushSubscription, err error) {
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

// browserKeys returns the keys of p, or an error if they cannot be used for encryption.
func (p *pushSubscription) browserKeys() (browserKeys, error) {
	keys := browserKeys{Public: decodeBase64(cmp.Or(p.Keys.P256DH, p.P256DH, p.PublicKey)), Auth: decodeBase64(cmp.Or(p.Keys.Auth, p.Auth, p.AuthToken))}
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
