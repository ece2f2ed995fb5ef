package contract

import "fmt"

// httpInboxPaths returns the paths that list and change an inbox over HTTP.
func httpInboxPaths() []*Path {
	return []*Path{
		{
			Name: "http-inbox", Kind: Read, Start: Stored, Right: "history", Accepts: tokensAndCookies,
			Covers: []string{"GET /v1/inbox/{key}"},
			ask:    func(c *Client) bool { return c.request("GET", "/v1/inbox/"+c.escapedKey(), "").finish() },
		},
		{
			Name: "http-mark", Kind: Write, EnablesWakeUps: true, Accepts: tokensAndCookies, IsCharged: true,
			Covers: []string{"POST /v1/inbox/{key}"},
			ask: func(c *Client) bool {
				return c.request("POST", "/v1/inbox/"+c.escapedKey(), "{"+c.marks()+"}").finish()
			},
		},
	}
}

// centrifugeInboxPaths returns the same paths for centrifugePaths, which completes them.
func centrifugeInboxPaths() []*Path {
	return []*Path{
		{
			Name: "centrifuge-inbox", Kind: Read, Start: Stored, Right: "history", Covers: []string{"Centrifuge gopush.inbox"},
			ask: asksAbout(func(c *Client) string {
				return fmt.Sprintf(`"rpc":{"method":"gopush.inbox","data":{"key":%q}}`, c.Key)
			}),
		},
		{
			Name: "centrifuge-mark", Kind: Write, EnablesWakeUps: true, IsCharged: true, Covers: []string{"Centrifuge gopush.mark"},
			ask: asksAbout(func(c *Client) string {
				return fmt.Sprintf(`"rpc":{"method":"gopush.mark","data":{"key":%q,%s}}`, c.Key, c.marks())
			}),
		},
	}
}

// marks returns the members of a request that stores a mark, the seen ID and the end of a mute.
func (c *Client) marks() string {
	return fmt.Sprintf(`"mark":"archived","ids":[%d],"seen":%[1]d,"mute":false`, c.Latest.ID)
}
