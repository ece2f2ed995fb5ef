package contract

import (
	"cmp"
	"fmt"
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
		p.Protocol, p.Accepts, p.gap, p.UsesStreams = DurableStreams, tokensAndCookies, gap, true
	}
	return paths
}

// socketStreamPaths returns the paths on which the JavaScript package uses streams.
func socketStreamPaths() []*Path {
	paths := []*Path{
		{Name: "socket-stream-live", Start: AfterPosition, ask: callsStream("gopush.read_stream")},
		{
			Name: "socket-stream-page", Kind: Read, Start: AfterPosition,
			Covers: []string{"Centrifuge gopush.read_stream"}, ask: callsStream("gopush.read_stream"),
		},
		{Name: "socket-stream-stop", Kind: Write, Covers: []string{"Centrifuge gopush.stop_stream"}, ask: callsStream("gopush.stop_stream")},
	}
	end, gap := regexp.MustCompile(`"unsubscribe":`), regexp.MustCompile(`"code":410|"end":"abandoned"`)
	for _, p := range paths {
		p.Protocol, p.Accepts, p.UsesStreams = Centrifuge, tokensAndCookies, true
		p.end, p.gap, p.occupy = end, gap, overWebSocket.occupy
	}
	return paths
}

// callsStream returns the request that subscribes to a stream and calls the given method. A client
// with a token for the key connects anonymously, so only that token names its user.
func callsStream(method string) func(*Client) bool {
	const option = `"data":{"gopush_streams":true}`
	return func(c *Client) bool {
		var commands []string
		if c.current() == nil {
			token := c.UserToken
			if c.KeyToken != "" {
				token = ""
			}
			c.openWebSocket("/connection/websocket", overWebSocket.handle)
			commands = append(commands, fmt.Sprintf(`"connect":{"token":%q,%s}`, token, option))
		}
		return overWebSocket.call(c, append(commands,
			fmt.Sprintf(`"subscribe":{"channel":%q,"token":%q,%s}`, c.Key, c.KeyToken, option),
			fmt.Sprintf(`"rpc":{"method":%q,"data":{"key":%q,"offset":%q}}`, method, c.Key, c.After.Offset),
		)...)
	}
}
