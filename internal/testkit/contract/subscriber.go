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
			ask:    subscribeOverTCP,
		},
		{
			Name: "sub-websocket", Protocol: Subscriber, Start: AfterPosition, Accepts: tokensAndCookies, gap: gap,
			Covers: []string{"GET /sub", "WebSocket gopushcluster.Protocol /sub"},
			ask:    subscribeOverWebSocket,
		},
		{
			Name: "sub-tcp-listed", Protocol: Subscriber, Start: AfterPosition, IsServerSide: true, Accepts: UserJWT, gap: gap,
			ask: subscribeOverTCP,
		},
		receiptPath("sub-tcp-ack", tokens, subscribeOverTCP, (*link).write),
		receiptPath("sub-websocket-ack", tokensAndCookies, subscribeOverWebSocket, (*link).writeText),
	}
}

func subscribeOverTCP(c *Client) bool {
	command := testkit.EncodeCommand("sub", c.Key, "600", c.token(), "1", resumeID(c))
	return c.connect(command, receiveRESP).first() == "+h\r\n"
}

func subscribeOverWebSocket(c *Client) bool {
	target := fmt.Sprintf("/sub?key=%s&heartbeat=600&ver=1&mid=%s&token=%s", url.QueryEscape(c.Key), resumeID(c), url.QueryEscape(c.token()))
	return c.openWebSocket(target, (*link).record).await(1, func(frame string) bool { return strings.HasPrefix(frame, "+h") }) != ""
}

// resumeID returns the argument MID, which is empty if the client's path does not resume.
func resumeID(c *Client) string {
	if c.path.Start == Now {
		return ""
	}
	return fmt.Sprint(c.After.ID)
}

// receiptPath returns a path whose clients subscribe once, and send each receipt on that
// connection.
func receiptPath(name string, accepts CredentialKind, subscribe func(*Client) bool, send func(*link, string)) *Path {
	isAnswer := regexp.MustCompile(`^[+-]k `).MatchString
	return &Path{
		Name: name, Protocol: Subscriber, Kind: Write, Accepts: accepts, EnablesWakeUps: true, IsCharged: true,
		ask: func(c *Client) bool {
			_, _, isClosed := c.received()
			if c.current() == nil || isClosed {
				subscribe(c) // After a refusal, the receipt gets no answer.
			}

			l := c.current()
			from := l.length()
			send(l, fmt.Sprintf("ack %d phone\r\n", c.Latest.ID))
			return strings.HasPrefix(l.await(from, isAnswer), "+k")
		},
	}
}
