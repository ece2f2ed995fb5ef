package contract

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// centrifugePaths returns the paths of the Centrifuge protocol.
func centrifugePaths() []*Path {
	paths := []*Path{
		{
			Name: "centrifuge-subscribe", Start: AfterPosition, ask: overWebSocket.asks(subscribeCommand),
			Covers: []string{"Centrifuge subscribe", "GET /connection/websocket", "WebSocket *centrifuge.Protocol /connection/websocket", "package protocol/centrifuge"},
		},
		{
			Name: "centrifuge-http-stream", Start: AfterPosition, ask: overHTTPStream.asks(subscribeCommand),
			Covers: []string{"POST /connection/http_stream", "POST /emulation"}, occupy: overHTTPStream.occupy,
		},
		{
			Name: "centrifuge-sse", Start: AfterPosition, ask: overSSE.asks(subscribeCommand),
			Covers: []string{"GET /connection/sse"}, occupy: overSSE.occupy,
		},
		{
			Name: "centrifuge-device", Start: Stored, IsDevice: true, EnablesWakeUps: true,
			ask: overWebSocket.asks(func(c *Client) string {
				return fmt.Sprintf(`"subscribe":{"channel":%q,"token":%q,"data":{"device":"phone"},"tf":{"key":"absent","cmp":"nex"}}`, c.Key, c.KeyToken)
			}),
		},
		{
			// A refreshed subscription must remain tied to its token.
			Name: "centrifuge-sub-refresh", Accepts: KeyJWT, Covers: []string{"Centrifuge sub_refresh"},
			ask: overWebSocket.asks(subscribeToNew, func(c *Client) string {
				return fmt.Sprintf(`"sub_refresh":{"channel":%q,"token":%q}`, c.Key, c.KeyToken)
			}),
		},
		{
			Name: "centrifuge-connect", Start: AfterPosition, IsServerSide: true, Accepts: UserJWT | ConnectHook,
			Covers: []string{"Centrifuge connect"}, ask: connectAnew,
		},
		{
			Name: "centrifuge-refresh", IsServerSide: true, Accepts: UserJWT, Covers: []string{"Centrifuge refresh"},
			ask: func(c *Client) bool {
				return connectAnew(c) && overWebSocket.call(c, fmt.Sprintf(`"refresh":{"token":%q}`, c.UserToken))
			},
		},
		{
			Name: "centrifuge-history", Kind: Read, Start: AfterPosition, Right: "history", Covers: []string{"Centrifuge history"},
			ask: asksAbout(func(c *Client) string {
				return fmt.Sprintf(`"history":{"channel":%q,"limit":100,"since":{"offset":%d,"epoch":"g"}}`, c.Key, c.After.ID)
			}),
		},
		{
			Name: "centrifuge-publish", Kind: Write, Right: "publish", Accepts: tokensAndCookies | PublishHook, IsCharged: true,
			Covers: []string{"Centrifuge publish", "stored messages"},
			ask: func(c *Client) bool {
				if c.Kind == SubscribeHook || c.KeyToken != "" {
					return overWebSocket.call(c, subscribeToNew(c), publishCommand(c))
				}
				return overWebSocket.call(c, publishCommand(c))
			},
		},
		{
			Name: "centrifuge-publish-allowed", Kind: Write, Right: "publish", Accepts: KeyJWT | SubscribeHook, NeedsAllow: true, IsCharged: true,
			ask: overWebSocket.asks(subscribeToNew, publishCommand),
		},
		{
			Name: "centrifuge-presence", Kind: Query, Right: "presence", Covers: []string{"Centrifuge presence"},
			ask: asksAbout(func(c *Client) string { return fmt.Sprintf(`"presence":{"channel":%q}`, c.Key) }),
		},
		{
			Name: "centrifuge-presence-stats", Kind: Query, Right: "presence", Covers: []string{"Centrifuge presence_stats"},
			ask: asksAbout(func(c *Client) string { return fmt.Sprintf(`"presence_stats":{"channel":%q}`, c.Key) }),
		},
		{
			Name: "centrifuge-ack", Kind: Write, EnablesWakeUps: true, IsCharged: true, Covers: []string{"Centrifuge gopush.ack"},
			ask: asksAbout(func(c *Client) string {
				return fmt.Sprintf(`"rpc":{"method":"gopush.ack","data":{"key":%q,"id":%d}}`, c.Key, c.Latest.ID)
			}),
		},
		{
			Name: "centrifuge-unread", Kind: Count, count: unreadCount, Covers: []string{"Centrifuge gopush.unread"},
			ask: asksAbout(func(c *Client) string {
				return fmt.Sprintf(`"rpc":{"method":"gopush.unread","data":{"keys":[%q]}}`, c.Key)
			}),
		},
		{
			Name: "centrifuge-deltas", Start: AfterPosition, UsesDeltas: true,
			ask: func(c *Client) bool {
				return overWebSocket.call(c, strings.TrimSuffix(subscribeCommand(c), "}")+`,"delta":"fossil"}`) && c.Has(`"delta":true`)
			},
		},
		{
			Name: "centrifuge-joins", Kind: Notice, Right: "presence", ConfirmsRefusals: true, Cause: Scene.joinAndLeave,
			ask: overWebSocket.asks(func(c *Client) string {
				return fmt.Sprintf(`"subscribe":{"channel":%q,"token":%q,"join_leave":true}`, c.Key, c.KeyToken)
			}),
		},
		{
			Name: "centrifuge-deletions", Kind: Notice, Cause: Scene.deleteMessage, Covers: []string{"package feature/deletions", "package feature/notices"},
			ask: func(c *Client) bool {
				if c.current() != nil {
					return overWebSocket.call(c, subscribeToNew(c))
				}
				c.openWebSocket("/connection/websocket", overWebSocket.handle)
				return overWebSocket.call(c, fmt.Sprintf(`"connect":{"token":%q,"data":{"deletions":true}}`, c.UserToken), subscribeToNew(c))
			},
		},
		{Name: "centrifuge-reads", Kind: Notice, Cause: Scene.markAsRead, ask: overWebSocket.asks(subscribeToNew)},
		{
			// The hook must refuse anonymous clients.
			Name: "centrifuge-rpc", Kind: Write, Right: "publish", IgnoresKey: true, Accepts: UserJWT | ConnectHook, Covers: []string{"Centrifuge rpc"},
			ask: overWebSocket.asks(func(c *Client) string { return fmt.Sprintf(`"rpc":{"method":"test","data":%q}`, c.Payload) }),
		},
	}
	paths = append(paths, centrifugeInboxPaths()...)
	end := regexp.MustCompile(`"unsubscribe":|"disconnect":`)
	// The node omits the member "recovered" if it is false.
	gap, noGap := regexp.MustCompile(`"was_recovering":true|"gap":true`), regexp.MustCompile(`"recovered":true`)
	for _, p := range paths {
		p.Protocol, p.end, p.gap, p.noGap = Centrifuge, end, gap, noGap
		if p.Accepts == 0 {
			p.Accepts = tokensAndCookies
		}
		if p.occupy == nil {
			p.occupy = overWebSocket.occupy
		}
	}
	return paths
}

func subscribeCommand(c *Client) string {
	return fmt.Sprintf(`"subscribe":{"channel":%q,"token":%q,"recover":true,"epoch":"g","offset":%d}`, c.Key, c.KeyToken, c.After.ID)
}

func subscribeToNew(c *Client) string {
	return fmt.Sprintf(`"subscribe":{"channel":%q,"token":%q}`, c.Key, c.KeyToken)
}

func publishCommand(c *Client) string {
	return fmt.Sprintf(`"publish":{"channel":%q,"data":%q}`, c.Key, c.Payload)
}

// asksAbout returns the request of a path that needs no subscription. A client with a token for the
// key subscribes nevertheless, because only that command can carry the token.
func asksAbout(command func(*Client) string) func(*Client) bool {
	return func(c *Client) bool {
		if c.KeyToken != "" {
			return overWebSocket.call(c, subscribeToNew(c), command(c))
		}
		return overWebSocket.call(c, command(c))
	}
}

// connectAnew opens a new connection, and reports whether the node has subscribed it to the key.
func connectAnew(c *Client) bool {
	c.Disconnect()
	return overWebSocket.call(c) && c.Has(fmt.Sprintf(`%q:{`, c.Key))
}

// A transport carries the commands of a Centrifuge client.
type transport int

const (
	overWebSocket transport = iota
	overHTTPStream
	overSSE
)

// asks returns the request that consists of the given commands.
func (t transport) asks(commands ...func(*Client) string) func(*Client) bool {
	return func(c *Client) bool {
		var texts []string
		for _, command := range commands {
			texts = append(texts, command(c))
		}
		return t.call(c, texts...)
	}
}

// call connects if necessary, sends the commands, and reports whether the last one has succeeded.
// Over a WebSocket, all commands are in one message, so that no timer of the node comes between
// them.
func (t transport) call(c *Client, commands ...string) bool {
	l := c.current()
	if l == nil {
		connect := fmt.Sprintf(`"connect":{"token":%q}`, c.UserToken)
		if c.path.IsServerSide && c.path.Start == AfterPosition {
			connect = fmt.Sprintf(`"connect":{"token":%q,"subs":{%q:{"recover":true,"epoch":"g","offset":%d}}}`, c.UserToken, c.Key, c.After.ID)
		}
		if t == overWebSocket {
			l, commands = c.openWebSocket("/connection/websocket", t.handle), append([]string{connect}, commands...)
		} else {
			l = t.openStream(c, connect)
			if !l.awaitReply() {
				return false
			}
		}
	}
	var lines []string
	for _, command := range commands {
		lines = append(lines, l.number(command))
	}
	return t.send(l, strings.Join(lines, "\n")) && l.awaitReply()
}

func (t transport) occupy(c *Client, key string) {
	l := c.current()
	t.send(l, l.number(fmt.Sprintf(`"subscribe":{"channel":%q}`, key)))
}

func (t transport) openStream(c *Client, connect string) *link {
	first := `{"id":1,` + connect + "}"
	method, target, body := "POST", "/connection/http_stream", first
	if t == overSSE {
		method, target, body = "GET", "/connection/sse?cf_connect="+url.QueryEscape(first), ""
	}
	l := c.connect(c.httpRequest(method, target, body), receiveHTTP(method, t.handle))
	l.requests = 1
	return l
}

// send sends commands, and returns false if the node has refused to pass them to the connection.
func (t transport) send(l *link, commands string) bool {
	if t == overWebSocket {
		l.writeText(commands)
		return true
	}
	var reply struct {
		Connect struct{ Session, Node string }
	}
	_ = json.Unmarshal([]byte(l.await(0, isReplyTo(1))), &reply) // Without a session, the node refuses.
	body := fmt.Sprintf(`{"session":%q,"node":%q,"data":%q}`, reply.Connect.Session, reply.Connect.Node, commands)
	return l.c.dial(l.c.httpRequest("POST", "/emulation", body), receiveHTTP("POST", (*link).record)).finish()
}

// handle answers a ping, and records every other line.
func (t transport) handle(l *link, line string) {
	line = strings.TrimPrefix(line, "data: ")
	if line != "{}" {
		l.record(line)
	} else {
		l.c.tasks.Go(func() { t.send(l, "{}") })
	}
}

// number returns a command with the next ID.
func (l *link) number(command string) string {
	l.requests++
	return fmt.Sprintf(`{"id":%d,%s}`, l.requests, command)
}

// awaitReply waits for the reply to the last command, and reports whether it has no error.
func (l *link) awaitReply() bool {
	reply := l.await(0, isReplyTo(l.requests))
	return reply != "" && !strings.Contains(reply, `"error":`)
}

func isReplyTo(id int) func(frame string) bool {
	prefix := fmt.Sprintf(`{"id":%d`, id)
	return func(frame string) bool { return strings.HasPrefix(frame, prefix+",") || frame == prefix+"}" }
}
