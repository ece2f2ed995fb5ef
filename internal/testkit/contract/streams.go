package contract

import (
	"cmp"
	"regexp"
)

// streamPaths returns the paths of the protocol Durable Streams.
func streamPaths() []*Path {
	read := func(c *Client, after Message, more string) *link {
		return c.request("GET", "/v1/stream/"+c.escapedKey()+"?offset="+cmp.Or(after.Offset, "-1")+more, "")
	}
	paths := []*Path{
		{
			Name: "stream-page", Kind: Read, Start: AfterPosition,
			Covers: []string{"GET /v1/stream/{key}", "package protocol/durablestreams", "package feature/streams"},
			ask:    func(c *Client) bool { return read(c, c.After, "").finish() },
		},
		{
			Name: "stream-events", Start: AfterPosition,
			ask: func(c *Client) bool { return read(c, c.After, "&live=sse").isSuccess() },
		},
		{
			// A long poll is not confirmed, so the client reads a page first, as real clients do.
			Name: "stream-poll", IsPoll: true,
			ask: func(c *Client) bool {
				return read(c, c.Latest, "").finish() && read(c, c.Latest, "&live=long-poll") != nil
			},
		},
		{
			Name: "stream-head", Kind: Query, Covers: []string{"HEAD /v1/stream/{key}"},
			ask: func(c *Client) bool { return c.request("HEAD", "/v1/stream/"+c.escapedKey(), "").finish() },
		},
		{
			Name: "stream-stop", Kind: Write, Covers: []string{"POST /v1/stream/{key}"},
			ask: func(c *Client) bool {
				return c.request("POST", "/v1/stream/"+c.escapedKey(), "", "Stream-Stop: true").finish()
			},
		},
	}
	gap := regexp.MustCompile(`^410 |Stream-Closed-Reason:|"streamClosedReason"`)
	for _, p := range paths {
		p.Protocol, p.Accepts, p.gap = DurableStreams, tokensAndCookies, gap
	}
	return paths
}
