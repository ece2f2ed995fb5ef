package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/coder/websocket"
)

type centrifugeReply struct {
	ID             int
	Error, Connect any
	Subscribe      *struct {
		Epoch         string
		Offset        int64
		WasRecovering bool `json:"was_recovering"`
		Recovered     bool
		Publications  []publication
	}
	Push struct {
		Channel     string
		Pub         *publication
		Unsubscribe any
	}
}

type publication struct {
	Offset int64
	Data   json.RawMessage
}

// readCentrifuge uses Centrifuge's JSON protocol over WebSocket.
func readCentrifuge(conn net.Conn, subs []*Subscription) error {
	ctx := context.Background()
	dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	ws, _, err := websocket.Dial(ctx, "ws://localhost/connection/websocket", &websocket.DialOptions{
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dial}},
	})
	if err != nil {
		return err
	}
	defer ws.CloseNow()
	ws.SetReadLimit(-1)

	c := centrifugeClient{ws, subs}
	c.send(`{"id":1,"connect":{"token":%q}}`, subs[0].Token)
	for {
		_, frame, err := ws.Read(ctx)
		if err != nil {
			return err
		}
		for line := range bytes.Lines(frame) {
			if err := c.handle(bytes.TrimSpace(line)); err != nil {
				return err
			}
		}
	}
}

// centrifugeClient is the state of one connection.
type centrifugeClient struct {
	ws   *websocket.Conn
	subs []*Subscription
}

// firstSubscribeID is the ID of the command for the first subscription. The others follow in order.
const firstSubscribeID = 2

// send leaves it to the next read to notice a broken connection.
func (c *centrifugeClient) send(format string, args ...any) {
	_ = c.ws.Write(context.Background(), websocket.MessageText, fmt.Appendf(nil, format, args...))
}

func (c *centrifugeClient) handle(line []byte) error {
	var r centrifugeReply
	if err := json.Unmarshal(line, &r); err != nil {
		return err
	}

	switch {
	case string(line) == "{}": // a ping
		c.answerPing()
	case r.Error != nil || r.Push.Unsubscribe != nil:
		return fmt.Errorf("%s", line)
	case r.Connect != nil:
		c.subscribe()
	case r.Subscribe != nil:
		s := c.subs[r.ID-firstSubscribeID]
		if r.Subscribe.WasRecovering && !r.Subscribe.Recovered {
			s.Handler.OnGap()
		}
		s.epoch = r.Subscribe.Epoch
		s.confirmAt(r.Subscribe.Offset)
		for _, p := range r.Subscribe.Publications {
			s.receive(p.Offset, string(p.Data))
		}
	case r.Push.Pub != nil:
		i := slices.IndexFunc(c.subs, func(s *Subscription) bool { return s.Key == r.Push.Channel })
		c.subs[i].receive(r.Push.Pub.Offset, string(r.Push.Pub.Data))
	}
	return nil
}

func (c *centrifugeClient) subscribe() {
	for i, s := range c.subs {
		start := fmt.Sprintf(`"recover":%t,"epoch":%q,"offset":%d`, s.HasPosition, s.epoch, s.Position)
		if s.Device != "" {
			start += fmt.Sprintf(`,"data":{"device":%q}`, s.Device)
		}
		c.send(`{"id":%d,"subscribe":{"channel":%q,%s}}`, firstSubscribeID+i, s.Key, start)
	}
}

// answerPing sends a pong. A device may be slow, so that the node sends further messages meanwhile,
// which the pong must not acknowledge.
func (c *centrifugeClient) answerPing() {
	if c.subs[0].Device != "" && rand.IntN(2) == 0 {
		time.Sleep(rand.N(2 * time.Second))
	}
	for _, s := range c.subs {
		s.Handler.OnPong()
	}
	c.send("{}")
}
