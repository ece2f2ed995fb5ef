package devices

import (
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"strconv"
	"strings"
	"time"

	"gopush/internal/feature/notify/webpush"
	"gopush/internal/message"
)

// A Device is the registration of one browser for one key, or of a phone for all keys of its
// user. The store keeps it as JSON.
type Device struct {
	Endpoint   string              `json:"endpoint"` // or the token of an app
	Keys       webpush.BrowserKeys `json:"keys,omitzero"`
	Credential Credential          `json:"grant"`

	// Only phones have the following four fields.
	App        string `json:"app,omitempty"` // empty for a browser
	Secret     string `json:"secret,omitempty"`
	IsImported bool   `json:"is_imported,omitempty"`
	Since      int64  `json:"since,omitempty"` // like the field Renewed, but a renewal keeps it

	// The following fields are not in the JSON. They come from the set, name, version and expiry of
	// the store's item.
	key     string
	ID      ID    `json:"-"`
	Renewed int64 `json:"-"` // when the browser last registered, in Unix milliseconds
	expires time.Time
	// isDamaged means that the item cannot be decoded. The subscription gets no notifications.
	isDamaged bool
	isCharged bool // a client is registering the phone, and not a backend
}

// ID identifies a subscription within its key. It is the ID of the owner followed by a
// hash of the endpoint. A client cannot choose the first part, so it can reach only its own
// subscriptions. For a phone, the hash is longer; see phoneID.
type ID string

const (
	ownerIDBytes        = 32
	browserBytes        = 16 // the hash of a browser's endpoint
	subscriptionIDBytes = ownerIDBytes + browserBytes
	phoneIDBytes        = 2 * sha256.Size
)

func newSubscriptionID(owner message.Holder, endpoint string) ID {
	hash := sha256.Sum256([]byte(endpoint))
	return ID(ownerID(owner) + hex.EncodeToString(hash[:browserBytes/2]))
}

// ownerID returns a text of fixed length that stands for a user, or for a token without a user.
func ownerID(owner message.Holder) string {
	hash := sha256.Sum256([]byte(strconv.FormatUint(owner.Token, 10) + " " + owner.User))
	return hex.EncodeToString(hash[:ownerIDBytes/2])
}

// Owner returns the part of the ID that stands for the user or token.
func (id ID) Owner() string { return string(id[:ownerIDBytes]) }

// Hash returns the part of the ID that stands for the endpoint.
func (id ID) Hash() string { return string(id[ownerIDBytes:]) }

// IsPhone reports whether the device serves all keys of its user.
func (id ID) IsPhone() bool { return len(id) == ownerIDBytes+phoneIDBytes }

// IsValid reports whether the other methods can be called.
func (id ID) IsValid() bool { return len(id) == subscriptionIDBytes || id.IsPhone() }

// InKey returns the ID that the same browser has if it is registered for one key.
func (id ID) InKey() ID { return id[:subscriptionIDBytes] }

// prefixOf returns the prefix of the subscription IDs of user, or of all IDs if user is empty.
func prefixOf(user string) string {
	if user == "" {
		return ""
	}
	return UserID(user)
}

// Host returns the host of the subscription's push service. The rest of the endpoint is a secret.
func (s *Device) Host() string {
	u, err := url.Parse(s.Endpoint)
	if err != nil {
		return ""
	}
	return strings.ToLower(u.Host)
}

// shortToken returns enough of a phone's token for a person to recognize it.
func (s *Device) shortToken() string {
	if s.App == "" {
		return s.Host()
	}
	return "…" + s.Endpoint[len(s.Endpoint)-min(len(s.Endpoint)/4, 6):]
}

// Label names the device for operators, such as "the phone …a1b2c3 (ios)". It has no secret.
func (s *Device) Label() string {
	if s.App == "" {
		return "the browser at " + s.Host()
	}
	return "the phone " + s.shortToken() + " (" + s.App + ")"
}
