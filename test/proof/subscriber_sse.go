package proof

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"gopush/internal/message"
)

func eventSourceProtocol() *subscriberProtocol {
	return &subscriberProtocol{name: "EventSource", noticesOnly: true, listen: listenEventSource}
}

// listenEventSource imitates one connection of a browser's EventSource. The page subscribes without
// a position and relies on the browser to resume. Like Firefox, the client keeps an ID only from an
// event that has data.
func listenEventSource(ctx context.Context, sub *subscriber, n *Node) error {
	conn, err := sub.dialThrottled(ctx, n)
	if err != nil {
		return err
	}
	defer conn.Close()
	target := "http://" + n.Public + "/v1/sub?" + url.Values{"key": sub.keyNames()}.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Accept", "text/event-stream")
	if token := sub.token(); token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if sub.lastEventID != "" {
		req.Header.Set("Last-Event-ID", sub.lastEventID)
	}
	resp, err := conn.httpClient().Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return sub.reportFatal("the status is %s", resp.Status)
	}
	for body := bufio.NewReader(resp.Body); ; {
		e, err := readEvent(body)
		if err != nil {
			return err
		}
		if e.hasID && e.hasData {
			sub.lastEventID = e.id
		}
		// A refusal also has the status 200, but it begins with the event "end".
		if e.name != "end" {
			sub.recordSubscribedOnce(n)
		}
		if err := sub.dispatchEvent(e); err != nil {
			return sub.reportFatal("the event %.100q is malformed: %v", e.data, err)
		}
	}
}

// A serverEvent is one Server-Sent Event, which consists of the fields up to an empty line.
type serverEvent struct {
	name, id, data string
	hasID, hasData bool
}

// readEvent returns the next complete event.
func readEvent(r *bufio.Reader) (e serverEvent, err error) {
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return serverEvent{}, err
		}
		line = strings.TrimRight(line, "\r\n")
		if line == "" {
			return e, nil
		}
		field, value, _ := strings.Cut(line, ":")
		value = strings.TrimPrefix(value, " ")
		switch field {
		case "event":
			e.name = value
		case "id":
			e.id, e.hasID = value, true
		case "data":
			e.data, e.hasData = e.data+value+"\n", true
		}
	}
}

// dispatchEvent records the event, like a web page that listens only to the events "message" and
// "gap".
func (sub *subscriber) dispatchEvent(e serverEvent) error {
	if !e.hasData || e.name != "" && e.name != "message" && e.name != "gap" {
		return nil
	}
	var data struct{ ID, Key, Msg string }
	if err := json.Unmarshal([]byte(e.data), &data); err != nil || data.Key != sub.key.name {
		return err
	}
	if e.name == "gap" {
		sub.recordGap(0)
		return nil
	}
	id, err := message.ParseID(data.ID)
	if err == nil {
		sub.recordMessage(data.Msg, false, id, -1)
	}
	return err
}
