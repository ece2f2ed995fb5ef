package proof

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/coder/websocket"

	"gopush/internal/message"
)

// channelProtocols returns the two ways in which pusher-js gets the events that it has missed.
func channelProtocols() []*subscriberProtocol {
	listen := func(hasSnippet bool) func(context.Context, *subscriber, *Node) error {
		return func(ctx context.Context, sub *subscriber, n *Node) error {
			return (&channelClient{sub: sub, node: n, hasSnippet: hasSnippet}).run(ctx)
		}
	}
	return []*subscriberProtocol{
		{name: "Pusher wsPath", noticesOnly: true, mayRepeat: true, listen: listen(false)},
		{name: "Pusher snippet", noticesOnly: true, listen: listen(true)},
	}
}

// A channelClient is one connection of pusher-js. Without the snippet, it names a device in its
// path, knows no message IDs, and acknowledges events only by answering pings.
type channelClient struct {
	sub        *subscriber
	node       *Node
	hasSnippet bool // The page runs the manual's snippet, which resumes from the last ID.
	conn       *websocket.Conn

	signedRequest map[string]any // the data of a member's pusher:subscribe
}

// A channelFrame is a frame from the server.
type channelFrame struct {
	Event, Channel string
	Data           json.RawMessage
	ID             string // read only by the snippet
}

// run connects, subscribes, and reads until the connection ends.
func (c *channelClient) run(ctx context.Context) error {
	conn, err := c.sub.dialThrottled(ctx, c.node)
	if err != nil {
		return err
	}
	defer conn.Close()
	if !c.hasSnippet && c.sub.wsPath == "" {
		c.sub.loadPage()
	}
	target := "ws://" + c.node.Public + c.sub.wsPath + "/app/" + appKey + "?protocol=7&client=js&version=8.6.0"
	if c.conn, _, err = websocket.Dial(ctx, target, &websocket.DialOptions{HTTPClient: conn.httpClient()}); err != nil {
		return err
	}
	defer c.conn.CloseNow()
	c.conn.SetReadLimit(-1)
	for err == nil {
		err = c.readFrame(ctx)
	}
	// A loss of data removes the positions of new pages, so some users reload when they return.
	if c.sub.r.cfg.LosesData && ctx.Err() != nil && c.sub.rng.IntN(3) > 0 {
		c.sub.wsPath = ""
	}
	if code := websocket.CloseStatus(err); 4000 <= code && code < 4100 || code >= 4300 {
		return c.sub.reportFatal("the connection was closed with code %d", code)
	}
	return err
}

// loadPage gives a Pusher client a new wsPath.
func (sub *subscriber) loadPage() {
	loadedAt := ""
	if sub.r.cfg.LosesData { // Only a page with a time can learn that its position is gone.
		loadedAt = fmt.Sprint(time.Now().UnixMilli(), "-")
	}
	sub.wsPath = fmt.Sprintf("/s/%s00000000-0000-4000-8000-%012d", loadedAt, sub.number)
	sub.mu.Lock()
	defer sub.mu.Unlock()
	sub.record(event{kind: eventNewPage})
}

func (c *channelClient) send(ctx context.Context, event string, data map[string]any) error {
	text, err := json.Marshal(map[string]any{"event": event, "data": data})
	if err != nil {
		return err
	}
	return c.conn.Write(ctx, websocket.MessageText, text)
}

// readFrame reads one frame and handles it.
func (c *channelClient) readFrame(ctx context.Context) error {
	_, text, err := c.conn.Read(ctx)
	if err != nil {
		return err
	}
	var f channelFrame
	if err := json.Unmarshal(text, &f); err != nil {
		return c.sub.reportFatal("the frame %.100q is malformed: %v", text, err)
	}
	if !c.hasSnippet {
		f.ID = ""
	} else if f.ID != "" {
		c.sub.lastEventID = f.ID
	}
	switch f.Event {
	case "pusher:connection_established":
		return c.subscribe(ctx, f)
	case "pusher:ping":
		return c.send(ctx, "pusher:pong", map[string]any{})
	case "pusher:error": // If the error ends the connection, its close code follows.
	case "pusher:signin_success", "pusher_internal:member_added", "pusher_internal:member_removed":
	case "pusher:subscription_error": // pusher-js does not subscribe again.
		if c.sub.member.isLosingAccess() {
			return c.reuseSignature(ctx)
		}
		return c.sub.reportFatal("the subscription was refused: %.200s", f.Data)
	case "pusher_internal:subscription_succeeded":
		c.sub.recordSubscribedOnce(c.node)
	case "pusher:gap":
		c.sub.recordSubscribedOnce(c.node)
		c.sub.recordGap(0)
	default:
		return c.deliver(f)
	}
	return nil
}

// subscribe answers the first frame of a connection.
func (c *channelClient) subscribe(ctx context.Context, f channelFrame) error {
	var (
		text string
		data struct {
			SocketID string `json:"socket_id"`
		}
	)
	if json.Unmarshal(f.Data, &text) != nil || json.Unmarshal([]byte(text), &data) != nil {
		return c.sub.reportFatal("the first frame has the data %.100s", f.Data)
	}
	channel, auth := c.sub.key.channel, ""
	if c.hasSnippet {
		ids := map[string]string{}
		if c.sub.lastEventID != "" {
			ids[channel] = c.sub.lastEventID
		}
		if err := c.send(ctx, "gopush:resume", map[string]any{"ids": ids, "sockets": []string{}}); err != nil {
			return err
		}
	}
	if c.sub.member != nil {
		return c.subscribeAsMember(ctx, data.SocketID)
	}
	if strings.HasPrefix(channel, "private-") {
		auth = appKey + ":" + signForApp(data.SocketID+":"+channel)
	}
	return c.send(ctx, "pusher:subscribe", map[string]any{"channel": channel, "auth": auth})
}

// deliver hands an event of the backend to the app. Like pusher-js, it also delivers an event that
// precedes the confirmation of the subscription.
func (c *channelClient) deliver(f channelFrame) error {
	var (
		text string
		id   int64
	)
	err := json.Unmarshal(f.Data, &text)
	if err == nil && f.ID != "" {
		id, err = message.ParseID(f.ID)
	}
	if err != nil || f.Channel != c.sub.key.channel {
		return c.sub.reportFatal("the event %q of %q with the ID %q and the data %.100s is malformed", f.Event, f.Channel, f.ID, f.Data)
	}
	c.sub.recordSubscribedOnce(c.node)
	c.sub.recordMessage(text, true, id, -1)
	return nil
}
