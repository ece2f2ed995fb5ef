package contract

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

var unreadCount = regexp.MustCompile(`"unread":(\d+)`)

// httpPaths returns the paths that consist of plain HTTP requests, except those of streams.
func httpPaths() []*Path {
	gap := regexp.MustCompile(`"gap":true`)
	return []*Path{
		{
			Name: "json-lines", Start: AfterPosition, Accepts: tokensAndCookies, gap: gap,
			Covers: []string{"GET /v1/sub/{key}", "package protocol/sse"},
			ask:    resumeJSONLines,
		},
		{
			Name: "json-lines-listed", Start: AfterPosition, IsServerSide: true, Accepts: UserJWT, gap: gap,
			ask: resumeJSONLines,
		},
		{
			Name: "json-lines-device", Start: Stored, Accepts: tokensAndCookies, gap: gap, IsDevice: true, EnablesWakeUps: true,
			Covers: []string{"package feature/notify/wake", "package feature/events", "package feature/occupancy", "package feature/users"},
			acknowledge: func(c *Client, m Message) {
				c.request("POST", fmt.Sprintf("/v1/ack/%s?device=phone&id=%d", c.escapedKey(), m.ID), "")
			},
			ask: func(c *Client) bool {
				return c.request("GET", "/v1/sub/"+c.escapedKey()+"?device=phone", "").isSuccess()
			},
		},
		{
			Name: "event-source", Start: AfterPosition, ConfirmsRefusals: true, Accepts: tokensAndCookies, gap: gap,
			Covers: []string{"GET /v1/sub"},
			ask: func(c *Client) bool {
				target := fmt.Sprintf("/v1/sub?key=%s&after=%d&deletions=1&filter=!absent", c.escapedKey(), c.After.ID)
				return c.request("GET", target, "", "Accept: text/event-stream").isSuccess()
			},
		},
		{
			Name: "event-source-bare", Start: AfterPosition, ConfirmsRefusals: true, Accepts: tokensAndCookies, gap: gap,
			ask: func(c *Client) bool {
				target := fmt.Sprintf("/v1/sub/%s?after=%d&bare=1", c.escapedKey(), c.After.ID)
				return c.request("GET", target, "", "Accept: text/event-stream").isSuccess()
			},
		},
		{
			Name: "live-page", Start: AfterPosition, Accepts: tokensAndCookies, gap: gap,
			Covers: []string{"POST /v1/live"},
			ask: func(c *Client) bool {
				body := fmt.Sprintf(`{"subscriptions":[{"token":%q,"keys":[%q],"after":["%d"]}]}`, c.token(), c.Key, c.After.ID)
				return c.request("POST", "/v1/live", body).isSuccess()
			},
		},
		legacyHistory("msg-get", "/1/msg/get", "k", "m"),
		legacyHistory("msg-get-old", "/msg/get", "key", "mid"),
		{
			Name: "http-presence", Kind: Query, Right: "presence", Accepts: tokens,
			Covers: []string{"GET /v1/presence/{key}", "package feature/presence"},
			ask:    func(c *Client) bool { return c.request("GET", "/v1/presence/"+c.escapedKey(), "").finish() },
		},
		{
			Name: "http-ack", Kind: Write, EnablesWakeUps: true, Accepts: tokensAndCookies, IsCharged: true,
			Covers: []string{"POST /v1/ack/{key}", "package feature/positions", "package feature/inbox", "stored positions"},
			ask: func(c *Client) bool {
				return c.request("POST", fmt.Sprintf("/v1/ack/%s?id=%d", c.escapedKey(), c.Latest.ID), "").finish()
			},
		},
		{
			Name: "http-read-marker", Kind: Count, Accepts: tokensAndCookies, count: unreadCount,
			Covers: []string{"GET /v1/ack/{key}"},
			ask:    func(c *Client) bool { return c.request("GET", "/v1/ack/"+c.escapedKey(), "").finish() },
		},
		{
			Name: "http-unread", Kind: Count, Accepts: tokensAndCookies, count: unreadCount,
			Covers: []string{"POST /v1/unread"},
			ask: func(c *Client) bool {
				return c.request("POST", "/v1/unread", fmt.Sprintf(`{"keys":[%q]}`, c.Key)).finish() && c.Has(`"unread":`)
			},
		},
		{
			Name: "webpush", Kind: Notification, EnablesWakeUps: true, Accepts: tokensAndCookies, UsesWebPush: true, IsCharged: true,
			Covers: []string{"POST /v1/webpush/{key}", "package feature/notify/webpush", "stored webpush"},
			ask: func(c *Client) bool {
				return c.request("POST", "/v1/webpush/"+c.escapedKey(), c.Browser.JSON()).finish()
			},
		},
		{
			Name: "webpush-delete", Kind: Write, Accepts: tokensAndCookies, UsesWebPush: true,
			Covers: []string{"DELETE /v1/webpush/{key}"},
			ask: func(c *Client) bool {
				return c.request("DELETE", "/v1/webpush/"+c.escapedKey(), c.Browser.JSON()).finish()
			},
		},
	}
}

func resumeJSONLines(c *Client) bool {
	return c.request("GET", fmt.Sprintf("/v1/sub/%s?after=%d", c.escapedKey(), c.After.ID), "").isSuccess()
}

// legacyHistory returns a path of gopush-cluster, which reports a refusal in the body.
func legacyHistory(name, route, keyParameter, idParameter string) *Path {
	return &Path{
		Name: name, Kind: Read, Start: AfterPosition, Right: "history", Accepts: tokens, Covers: []string{"GET " + route},
		gap: regexp.MustCompile(`Gopush-Gap:`),
		ask: func(c *Client) bool {
			target := fmt.Sprintf("%s?%s=%s&%s=%d", route, keyParameter, c.escapedKey(), idParameter, c.After.ID)
			return c.request("GET", target, "").finish() && c.Has(`"ret":0`)
		},
	}
}

// escapedKey returns the key for the path or the query of a URL.
func (c *Client) escapedKey() string { return strings.ReplaceAll(url.QueryEscape(c.Key), "+", "%20") }
