package auth

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// claims are those that backends of Centrifuge clients put into tokens. Others are ignored.
type claims struct {
	jwt.RegisteredClaims
	ExpireAt   *jwt.NumericDate           `json:"expire_at"` // instead of exp, when what the token opened ends; 0: never
	Info       json.RawMessage            `json:"info"`
	Base64Info string                     `json:"b64info"` // instead of info
	Channel    string                     `json:"channel"` // of subscription tokens only
	Channels   []string                   `json:"channels"`
	Subs       map[string]json.RawMessage `json:"subs"` // by key; what is said of each is not used
}

// GetExpirationTime has the library ignore exp: expires looks at it when everything else was found good.
func (c *claims) GetExpirationTime() (*jwt.NumericDate, error) { return nil, nil }

// expires returns when what the token opened ends; zero: never. It fails with ErrExpired.
func (c *claims) expires(now time.Time) (time.Time, error) {
	end := c.ExpiresAt
	if end != nil && !now.Before(end.Time) {
		return time.Time{}, ErrExpired
	}
	if c.ExpireAt != nil {
		end = c.ExpireAt
	}
	switch {
	case end == nil || end.Unix() == 0:
		return time.Time{}, nil
	case !now.Before(end.Time):
		return time.Time{}, ErrExpired
	}
	return end.Time, nil
}

// channels returns the keys that the server subscribes the client to, each once.
func (c *claims) channels() []string {
	keys := slices.AppendSeq(slices.Clone(c.Channels), maps.Keys(c.Subs))
	slices.Sort(keys)
	return slices.Compact(keys)
}

// data returns the member "data" of the entries of subs that have one, as compact JSON.
func (c *claims) data() (all map[string]json.RawMessage) {
	for key, text := range c.Subs {
		var entry struct{ Data json.RawMessage }
		var line bytes.Buffer
		if json.Unmarshal(text, &entry) != nil || json.Compact(&line, entry.Data) != nil || line.String() == "null" {
			continue
		}
		if all == nil {
			all = map[string]json.RawMessage{}
		}
		all[key] = line.Bytes()
	}
	return all
}

// info returns the claim info as one line of JSON, or nil.
func (c *claims) info() (json.RawMessage, error) {
	info := []byte(c.Info)
	if c.Base64Info != "" {
		var err error
		if info, err = base64.StdEncoding.DecodeString(c.Base64Info); err != nil {
			return nil, refuse("claim b64info: %v", err)
		}
	}
	if len(info) == 0 || string(info) == "null" {
		return nil, nil
	}
	var line bytes.Buffer
	if err := json.Compact(&line, info); err != nil {
		return nil, refuse("claim b64info: %v", err)
	}
	return line.Bytes(), nil
}
