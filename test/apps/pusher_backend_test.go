package apps

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// appBackend signs as the backend of a Pusher app does. It shares no code with the node.
type appBackend struct {
	t               *testing.T
	id, key, secret string
}

func newAppBackend(t *testing.T, id string) appBackend {
	return appBackend{t, id, "key-" + id, "the secret of app " + id}
}

// settings returns the app as JSON, with further members that each begin with a comma.
func (b appBackend) settings(more string) string {
	return fmt.Sprintf(`{"id":%q,"key":%q,"secret":%q%s}`, b.id, b.key, b.secret, more)
}

func (b appBackend) sign(text string) string {
	mac := hmac.New(sha256.New, []byte(b.secret))
	mac.Write([]byte(text))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

// query returns a signed query without escapes. Each of the parameters is NAME=VALUE, and replaces
// a default with that name.
func (b appBackend) query(method, path, body string, parameters ...string) string {
	defaults := []string{"auth_key=" + b.key, fmt.Sprint("auth_timestamp=", time.Now().Unix()), "auth_version=1.0"}
	if body != "" {
		defaults = append(defaults, fmt.Sprintf("body_md5=%x", md5.Sum([]byte(body))))
	}
	for _, d := range defaults {
		if !slices.ContainsFunc(parameters, func(p string) bool { return strings.HasPrefix(p, d[:strings.Index(d, "=")+1]) }) {
			parameters = append(parameters, d)
		}
	}
	text := strings.Join(slices.Sorted(slices.Values(parameters)), "&")
	return text + "&auth_signature=" + b.sign(method+"\n"+path+"\n"+text)
}

// call sends a request, such as "GET /channels", to a path of the app on the public listener.
func (b appBackend) call(n *testkit.Node, request, body string, parameters ...string) testkit.Response {
	b.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	path = "/apps/" + b.id + path
	return testkit.DoHTTP(b.t, method, n.PublicURL(path+"?"+b.query(method, path, body, parameters...)), body)
}

func (b appBackend) expect(n *testkit.Node, want, request, body string, parameters ...string) {
	b.t.Helper()
	if got := b.call(n, request, body, parameters...); got.Status != 200 || got.Body != want {
		b.t.Errorf("%s %v %s = %d %s, want %s", request, parameters, body, got.Status, got.Body, want)
	}
}

// appSocket is a client of a Pusher app.
type appSocket struct {
	*testkit.WSConn
	backend appBackend
	id      string
}

func (b appBackend) connect(n *testkit.Node) *appSocket {
	b.t.Helper()
	conn := n.DialPublic()
	_, headers, _ := strings.Cut(testkit.WSHandshake("", ""), " HTTP/1.1")
	conn.Send("GET /app/" + url.PathEscape(b.key) + "?protocol=7 HTTP/1.1" + headers)
	s := &appSocket{WSConn: conn.ReadUpgrade(), backend: b}
	var established struct {
		ID string `json:"socket_id"`
	}
	if err := json.Unmarshal([]byte(s.await("pusher:connection_established")), &established); err != nil {
		b.t.Fatal(err)
	}
	s.id = established.ID
	return s
}

func (s *appSocket) emit(event, channel string, data any) {
	frame, _ := json.Marshal(map[string]any{"event": event, "channel": channel, "data": data})
	s.Send(testkit.MaskedFrame(testkit.FinBit|testkit.OpText, string(frame)))
}

// await returns the data of the next event with the given name. Only events of the protocol may
// precede it.
func (s *appSocket) await(event string) string {
	s.T.Helper()
	for {
		var got struct {
			Event string
			Data  any
		}
		_, frame := s.ReadFrame()
		switch err := json.Unmarshal([]byte(frame), &got); {
		case got.Event == event:
			return fmt.Sprint(got.Data)
		case err != nil || !strings.HasPrefix(got.Event, "pusher") || got.Event == "pusher:error":
			s.T.Fatalf("got %s, want the event %s", frame, event)
		}
	}
}

// subscribe subscribes to a channel. The user is empty except for a presence channel.
func (s *appSocket) subscribe(channel, user string) {
	s.T.Helper()
	data, signed := map[string]string{"channel": channel}, s.id+":"+channel
	if user != "" {
		data["channel_data"] = fmt.Sprintf(`{"user_id":%q}`, user)
		signed += ":" + data["channel_data"]
	}
	data["auth"] = s.backend.key + ":" + s.backend.sign(signed)
	s.emit("pusher:subscribe", "", data)
	s.await("pusher_internal:subscription_succeeded")
}

func (s *appSocket) signIn(user string) {
	s.T.Helper()
	data := fmt.Sprintf(`{"id":%q}`, user)
	s.emit("pusher:signin", "", map[string]string{"user_data": data, "auth": s.backend.key + ":" + s.backend.sign(s.id+"::user::"+data)})
	s.await("pusher:signin_success")
}
