package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"

	"github.com/coder/websocket"
)

type centrifugeReply struct {
	Error, Connect any
	Subscribe      *struct {
		Epoch        string
		Offset       int64
		Recovered    bool
		Publications []publication
	}
	Push struct {
		Pub         *publication
		Unsubscribe any
	}
}

type publication struct {
	Offset int64
	Data   int
}

// readCentrifuge uses Centrifuge's JSON protocol over WebSocket.
func readCentrifuge(s *Subscription, conn net.Conn) error {
	ctx := context.Background()
	dial := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	ws, _, err := websocket.Dial(ctx, "ws://localhost/connection/websocket", &websocket.DialOptions{
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dial}},
	})
	if err != nil {
		return err
	}
	defer ws.CloseNow()

	// The next read notices a broken connection.
	send := func(command string) { _ = ws.Write(ctx, websocket.MessageText, []byte(command)) }
	send(fmt.Sprintf(`{"id":1,"connect":{"token":%q}}`, s.Token))
	for {
		_, frame, err := ws.Read(ctx)
		if err != nil {
			return err
		}
		for line := range bytes.Lines(frame) {
			if err := s.handleCentrifuge(bytes.TrimSpace(line), send); err != nil {
				return err
			}
		}
	}
}

func (s *Subscription) handleCentrifuge(line []byte, send func(command string)) error {
	var r centrifugeReply
	if err := json.Unmarshal(line, &r); err != nil {
		return err
	}

	switch {
	case string(line) == "{}": // a ping
		send("{}")
	case r.Error != nil || r.Push.Unsubscribe != nil:
		return fmt.Errorf("%s", line)
	case r.Connect != nil:
		const command = `{"id":2,"subscribe":{"channel":%q,"recover":%t,"epoch":%q,"offset":%d}}`
		send(fmt.Sprintf(command, s.Key, s.HasPosition, s.epoch, s.Position))
	case r.Subscribe != nil:
		if s.HasPosition && !r.Subscribe.Recovered {
			s.Handler.OnGap()
		}
		s.epoch = r.Subscribe.Epoch
		s.confirmAt(r.Subscribe.Offset)
		for _, p := range r.Subscribe.Publications {
			s.receive(p.Offset, p.Data)
		}
	case r.Push.Pub != nil:
		s.receive(r.Push.Pub.Offset, r.Push.Pub.Data)
	}
	return nil
}
