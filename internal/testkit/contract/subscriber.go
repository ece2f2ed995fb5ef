package contract

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"gopush/internal/testkit"
)

// subscriberPaths returns the paths of the subscriber protocol.
func subscriberPaths() []*Path {
	gap := regexp.MustCompile(`^\+g `)
	return []*Path{
		{
			Name: "sub-tcp", Protocol: Subscriber, Start: AfterPosition, Accepts: tokens, gap: gap,
			Covers: []string{"service gopushcluster.Protocol", "package protocol/gopushcluster"},
			ask: func(c *Client) bool {
				command := testkit.EncodeCommand("sub", c.Key, "600", c.token(), "1", fmt.Sprint(c.After.ID))
				return c.connect(command, receiveRESP).first() == "+h\r\n"
			},
		},
		{
			Name: "sub-websocket", Protocol: Subscriber, Start: AfterPosition, Accepts: tokensAndCookies, gap: gap,
			Covers: []string{"GET /sub", "WebSocket gopushcluster.Protocol /sub"},
			ask: func(c *Client) bool {
				target := fmt.Sprintf("/sub?key=%s&heartbeat=600&ver=1&mid=%d&token=%s", url.QueryEscape(c.Key), c.After.ID, url.QueryEscape(c.token()))
				return c.openWebSocket(target, (*link).record).await(1, func(frame string) bool { return strings.HasPrefix(frame, "+h") }) != ""
			},
		},
	}
}
