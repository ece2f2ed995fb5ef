package contract

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

// phonePaths returns the paths of an app that gets notifications through APNs.
func phonePaths() []*Path {
	request := func(method string) func(*Client) bool {
		return func(c *Client) bool {
			return c.request(method, "/v1/phones?token="+c.UserToken, fmt.Sprintf(`{"app":"ios","token":%q}`, c.Phone.token)).finish()
		}
	}
	return []*Path{
		{
			Name: "phone", Kind: Notification, EnablesWakeUps: true, Accepts: tokensAndCookies &^ RegisteredToken, UsesPhone: true, IsCharged: true,
			Covers: []string{"package feature/notify/provider", "package feature/notify/devices", "package feature/notify/audience", "package feature/notify/send"},
			ask: func(c *Client) bool { // The position makes the user a member of the key.
				return request("POST")(c) && c.request("POST", fmt.Sprintf("/v1/ack/%s?id=%d", c.escapedKey(), c.Latest.ID), "").finish()
			},
		},
		{
			Name: "phone-register", Kind: Write, IgnoresKey: true, Accepts: UserJWT | ConnectHook, UsesPhone: true,
			Covers: []string{"POST /v1/phones"}, ask: request("POST"),
		},
		{
			Name: "phone-delete", Kind: Write, IgnoresKey: true, Accepts: UserJWT | ConnectHook, UsesPhone: true,
			Covers: []string{"DELETE /v1/phones"}, ask: request("DELETE"),
		},
	}
}

// A Phone has a token at a mock of APNs.
type Phone struct {
	services *testkit.PhoneServices
	token    string
}

// NewPhone returns a phone with a new token.
func NewPhone(s *testkit.PhoneServices) *Phone {
	return &Phone{s, testkit.PhoneToken("ios", rand.Text())}
}

// IsNotified reports whether the client has a phone that has got a notification about m, even one
// without content.
func (c *Client) IsNotified(m Message) bool {
	return c.Phone != nil && c.Phone.has(`"`+message.FormatID(m.ID)+`"`)
}

func (p *Phone) has(text string) bool {
	return slices.ContainsFunc(p.services.For(p.token), func(n testkit.PhoneNotification) bool { return strings.Contains(n.JSON, text) })
}
