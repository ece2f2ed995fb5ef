package clients

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

const (
	binaryPayload = "\x08\x96\x01\xff\xfe"
	alteredMsg    = `"msg":"\b` + "\ufffd" + `\u0001` + "\ufffd\ufffd" + `"`
	binaryField   = `,"base64":"CJYB//4="}`
)

func pushBytes(t *testing.T, n *testkit.Node, key, payload string) {
	t.Helper()
	r := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/"+key), payload, "Content-Type", "application/octet-stream")
	if r.Status != http.StatusOK {
		t.Fatalf("push of %.20q: %d %s", payload, r.Status, r.Body)
	}
}

// The field base64 is only in binary messages, and only for the subscribers that expect it.
func TestBinaryPayloadsArriveInBase64(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)

	overHTTP := func(query, accept string) func() string {
		s := testkit.OpenStream(t, n.Public[0], "/v1/sub?key=k&after=0"+query, "Accept", accept)
		return func() string {
			line := s.Line()
			for !strings.Contains(line, `"msg"`) {
				line = s.Line()
			}
			return line
		}
	}
	overWebSocket := func(version string) func() string {
		return n.SubscribeWS("k", "&mid=0&ver="+version).ReadMessage
	}

	pushBytes(t, n, "k", binaryPayload)
	subscribers := []struct {
		name      string
		next      func() string
		getsField bool
	}{
		{"JSON lines", overHTTP("", "*/*"), true},
		{"events", overHTTP("", testkit.EventStreamType), true},
		{"events of two keys", overHTTP("&key=other", testkit.EventStreamType), true},
		{"bare events", overHTTP("&bare=1", "*/*"), true},
		{"the version base64", overWebSocket("base64"), true},
		{"the version 1", overWebSocket("1"), false},
		{"no version", overWebSocket(""), false},
	}
	pushBytes(t, n, "k", binaryPayload)
	pushBytes(t, n, "k", `{"text":"é`+"\ufffd"+`"}`)

	for _, s := range subscribers {
		for _, kind := range []string{"missed", "live"} {
			if got := s.next(); !strings.Contains(got, alteredMsg) || strings.HasSuffix(got, binaryField) != s.getsField {
				t.Errorf("%s: the %s message is %s, want %s, and base64: %v", s.name, kind, got, alteredMsg, s.getsField)
			}
		}
		if got := s.next(); strings.Contains(got, "base64") {
			t.Errorf("%s: JSON arrives as %s, want no base64", s.name, got)
		}
	}
}

func TestSDKReturnsExactBytes(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	payloads := []string{
		binaryPayload,
		"[ \"\xff\" ]",
		"\xff" + strings.Repeat("\x00", 1<<20-1), // the largest message on the wire
	}

	for _, scheme := range []string{"tcp", "ws"} {
		s := testkit.SubscribeSDK(t.Context(), scheme, client.Config{Addr: scheme + "://" + n.Public[0], Key: scheme, After: "0"})
		for i, want := range payloads {
			pushBytes(t, n, scheme, want)
			testkit.Eventually(t, "the message arrives", func() bool { return s.Count() > i })
			s.Locked(func() {
				if m := s.Messages[i]; string(m.Payload) != want || !m.Text {
					t.Errorf("%s: got %.20q with Text %v, want %.20q and true", scheme, m.Payload, m.Text, want)
				}
			})
		}
	}
}

func TestSDKSubscribesAtTheReleasedNode(t *testing.T) {
	t.Parallel()
	n := testkit.StartNodeWith(t, t.TempDir(), []string{server.Released(t)})
	id := n.PushID("k", `{"a": 1}`, "")

	for _, scheme := range []string{"tcp://", "ws://"} {
		s := testkit.SubscribeSDK(t.Context(), scheme, client.Config{Addr: scheme + n.Public[0], Key: "k", After: "0"})
		testkit.Eventually(t, "the message arrives", func() bool { return s.Has(id) })
		s.Locked(func() {
			if m := s.Messages[0]; string(m.Payload) != `{"a":1}` || m.Text {
				t.Errorf("%s: got %+v, want the JSON value", scheme, m)
			}
		})
	}
}

func TestWhyPointsCentrifugeClientsToProtobuf(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"centrifuge"}`)
	testkit.OpenStream(t, n.Public[0], "/v1/sub/http")

	for _, tt := range []struct {
		key, payload string
		isAdvised    bool
	}{
		{"centrifuge", binaryPayload, true},
		{"centrifuge", base64.StdEncoding.EncodeToString([]byte(binaryPayload)), false},
		{"http", binaryPayload, false},
	} {
		id := n.Publisher(t).MustPush(tt.key, tt.payload)
		r := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/why?key="+tt.key+"&id="+id), "")
		if strings.Contains(r.Body, "Protobuf") != tt.isAdvised {
			t.Errorf("why about %q in %s = %s, want the advice of Protobuf: %v", tt.payload, tt.key, r.Body, tt.isAdvised)
		}
	}
}
