package auth

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"gopush/internal/base/jsonerr"
	"gopush/internal/base/timetext"
	"gopush/internal/message"
)

// parseClaims reads the payload of a token. The user is in the claim with the name userClaim, or in
// sub if userClaim is empty.
func parseClaims(payload []byte, userClaim string) (*claims, error) {
	// Claim names are case-sensitive (RFC 7519, section 4), but decoding into a struct is not.
	var members map[string]json.RawMessage
	if jsonerr.Unmarshal(payload, &members) != nil {
		return nil, withDetail(ErrMalformed, "its payload is not a JSON object")
	}
	if err := checkCaseOfTimes(members); err != nil {
		return nil, err
	}

	userClaim = cmp.Or(userClaim, "sub")
	c := new(claims)
	if err := c.readStrictClaims(members, userClaim); err != nil {
		return nil, err
	}
	c.readLenientClaims(members)

	// The decoder replaces invalid UTF-8, which could give different users the same ID.
	if !utf8.Valid(members[userClaim]) {
		return nil, withDetail(ErrMalformed, "its claim %s is not UTF-8", userClaim)
	}
	if c.Subject != "" {
		if err := message.CheckUser(string(c.Subject)); err != nil {
			return nil, withDetail(ErrMalformed, "claim %s: %v", userClaim, err)
		}
	}
	return c, nil
}

// readStrictClaims reads the claims that make a token malformed if they have the wrong type.
func (c *claims) readStrictClaims(members map[string]json.RawMessage, userClaim string) error {
	const text, seconds = "a string", "a time in seconds since 1970"
	for _, claim := range []struct {
		name string
		into any
		want string
	}{
		{userClaim, &c.Subject, text},
		{"iss", &c.Issuer, text},
		{"aud", &c.Audience, "a string or a list of strings"},
		{"nbf", &c.NotBefore, seconds},
		{"exp", &c.Exp, seconds},
		{"expire_at", &c.ExpireAt, seconds},
		{"b64info", &c.Base64Info, text},
		{"channel", &c.Channel, text},
		{"channels", &c.Channels, "a list of strings"},
		{"subs", &c.Subs, "an object"},
	} {
		value := members[claim.name]
		if value == nil {
			continue
		}
		if err := jsonerr.Unmarshal(value, claim.into); err != nil {
			return withDetail(ErrMalformed, "its claim %s is not %s", claim.name, claim.want)
		}
	}
	return nil
}

// readLenientClaims reads the remaining claims, and checks the units of the times that
// readStrictClaims has read. It records what is wrong in c.mistakes.
func (c *claims) readLenientClaims(members map[string]json.RawMessage) {
	c.Info = members["info"]
	c.Meta = members["meta"]
	if value := members["override"]; value != nil {
		_ = c.Override.UnmarshalJSON(value) // It never fails.
	}
	if value := members["client"]; value != nil {
		// Identity providers use the name "client" for other types, so an error is ignored.
		_ = c.Client.UnmarshalJSON(value)
	}
	if value := members["iat"]; isPresent(value) {
		if err := c.IssuedAt.UnmarshalJSON(value); err != nil {
			c.mistakes = append(c.mistakes, "the claim iat is not a time, so the token counts as older than every revocation")
		}
	}

	isSubscriptionToken := c.Channel != ""
	if value := members["allow"]; value != nil && isSubscriptionToken {
		if err := jsonerr.Unmarshal(value, &c.Allow); err != nil {
			c.mistakes = append(c.mistakes, `the claim allow is not a list such as ["pub"], so it grants nothing`)
		}
	}

	c.correctExpiry("exp", members["exp"], c.Exp)
	c.correctExpiry("expire_at", members["expire_at"], c.ExpireAt)
	if _, unit := timetext.InSmallerUnit(members["nbf"]); unit != "" {
		c.mistakes = append(c.mistakes, fmt.Sprintf("the claim nbf counts %s instead of seconds, so the token is refused", unit))
	}
}

// isPresent reports whether a claim with the given value is neither missing nor null.
func isPresent(value json.RawMessage) bool { return value != nil && string(value) != "null" }

// checkCaseOfTimes returns an error if a token has its start or end only in a claim with the wrong
// case, such as "Exp", which Go writes for a field without a tag. Ignoring that claim would make
// the token valid for ever.
func checkCaseOfTimes(members map[string]json.RawMessage) error {
	for name, value := range members {
		for _, meant := range []string{"exp", "nbf", "expire_at"} {
			if strings.EqualFold(name, meant) && isPresent(value) && !isPresent(members[meant]) {
				return withDetail(ErrMalformed, "it has the claim %s instead of %s, and the names of claims are case-sensitive", name, meant)
			}
		}
	}
	return nil
}

// correctExpiry converts *end to seconds if its claim counts a smaller unit, such as milliseconds,
// and records the mistake. The claim has the given name and value. The pointer end is nil only if
// the claim is missing or null, and then there is nothing to convert.
func (c *claims) correctExpiry(name string, value json.RawMessage, end *date) {
	if meant, unit := timetext.ExpiryInSmallerUnit(value); unit != "" {
		*end = date(meant)
		c.mistakes = append(c.mistakes, fmt.Sprintf("the claim %s counts %s instead of seconds, and was converted", name, unit))
	}
}
