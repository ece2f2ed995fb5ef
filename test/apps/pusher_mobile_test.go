package apps

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The libraries for Java and Swift are stricter than pusher-js. They read "data" only as a string,
// except in an error, where Swift reads only an object.
func TestPusherServesTheFramesOfJavaAndSwift(t *testing.T) {
	t.Parallel()
	b := newAppBackend(t, "1")
	n := testkit.StartNode(t, "--pusher", b.settings(`,"client_events":true`))
	_, headers, _ := strings.Cut(testkit.WSHandshake("", ""), " HTTP/1.1")
	open := func(query string) (send func(string), expect func(string) string) {
		conn := n.DialPublic()
		conn.Send("GET /app/key-1?" + query + " HTTP/1.1" + headers)
		socket := conn.ReadUpgrade()
		send = func(frame string) { socket.Send(testkit.MaskedFrame(testkit.FinBit|testkit.OpText, frame)) }
		return send, func(event string) string {
			t.Helper()
			var got struct {
				Event string
				Data  any
			}
			_, frame := socket.ReadFrame()
			err := json.Unmarshal([]byte(frame), &got)
			data, isString := got.Data.(string)
			if err != nil || got.Event != event || got.Data == nil || isString == (event == "pusher:error") {
				t.Fatalf("%s: got %s, want %s with data of the right type", query, frame, event)
			}
			return data
		}
	}
	subscribe := func(established, channelData string) string {
		var socket struct {
			ID string `json:"socket_id"`
		}
		_ = json.Unmarshal([]byte(established), &socket)
		auth := b.key + ":" + b.sign(socket.ID+":presence-a:"+channelData)
		return fmt.Sprintf(`{"data":{"auth":%q,"channel_data":%q,"channel":"presence-a"},"event":"pusher:subscribe"}`, auth, channelData)
	}
	javaSends, javaGets := open("client=java-client&protocol=5&version=2.4.4")
	javaSends(subscribe(javaGets("pusher:connection_established"), `{"user_id":7}`))
	javaGets("pusher_internal:subscription_succeeded")
	javaSends(`{"event": "pusher:ping"}`)
	javaGets("pusher:pong")

	swiftSends, swiftGets := open("client=pusher-websocket-swift&version=10.1.5&protocol=7")
	swiftSends(subscribe(swiftGets("pusher:connection_established"), `{"user_id":"8","user_info":{"a":1}}`))
	swiftGets("pusher_internal:subscription_succeeded")
	javaGets("pusher_internal:member_added")
	swiftSends(`{"channel":"presence-a","data":{"a":1},"event":"client-a"}`)
	fromSwift := javaGets("client-a")
	javaSends(`{"event":"client-b","channel":"presence-a","data":"{\"b\":2}"}`)
	if got := fromSwift + swiftGets("client-b"); got != `{"a":1}{"b":2}` {
		t.Errorf("the client events have the data %s, want both objects as strings", got)
	}
	swiftSends(`{"channel":"private-other","data":{},"event":"client-a"}`)
	swiftGets("pusher:error")
}
