package streams

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The stream exceeds max_stored_per_key and one page, and its namespace skips old messages of
// ordinary keys.
func TestLateReadersGetTheWholeStream(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-stored-per-key", "3", "--namespace", `{"prefix":"cache:","recovery":"cache"}`)
	const parts = 30
	for _, key := range []string{"chats/1/answer", "cache:answer"} {
		s := create(t, n, key)
		for i := range parts {
			s.append(fmt.Sprintf(`{"n":%d,"padding":"%s"}`, i, strings.Repeat("x", 50<<10)))
		}
		s.append("", "Stream-Closed", "true")
		for name, read := range map[string]func(stream) []string{"pages": readPages, "events": readEvents} {
			count := 0
			for _, array := range read(s) {
				var values []struct{ N int }
				if err := json.Unmarshal([]byte(array), &values); err != nil {
					t.Fatal(err)
				}
				for _, v := range values {
					count++
					if v.N != count-1 {
						t.Fatalf("%s of %s: got part %d, want %d", name, key, v.N, count-1)
					}
				}
			}
			if count != parts {
				t.Errorf("%s of %s: got %d parts, want %d", name, key, count, parts)
			}
		}
	}
}

func readPages(s stream) (arrays []string) {
	for offset := "-1"; ; {
		a := s.public("GET", "?offset="+offset)
		expect(s.t, a, http.StatusOK, "")
		arrays, offset = append(arrays, a.Body), a.Header.Get("Stream-Next-Offset")
		if a.Header.Get("Stream-Closed") == "true" {
			return arrays
		}
	}
}

// readEvents reconnects as the protocol's clients do.
func readEvents(s stream) (arrays []string) {
	control := struct {
		StreamNextOffset       string
		StreamClosed, UpToDate bool
	}{StreamNextOffset: "-1"}
	for !control.StreamClosed {
		a := s.public("GET", "?live=sse&offset="+control.StreamNextOffset)
		expect(s.t, a, http.StatusOK, "event: control")
		for event := range strings.SplitSeq(strings.TrimSpace(a.Body), "\n\n") {
			if data, ok := strings.CutPrefix(event, "event: data\ndata:"); ok && !control.UpToDate {
				arrays = append(arrays, data)
			} else if err := json.Unmarshal([]byte(strings.TrimPrefix(event, "event: control\ndata:")), &control); err != nil {
				s.t.Fatalf("unexpected event %.100q", event)
			}
		}
	}
	return arrays
}

func TestStreamsAndOrdinaryKeysStayApart(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	s := create(t, n, "answer")
	s.append(`"one"`)
	expect(t, testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/answer?expire=60"), `"two"`), http.StatusConflict, "stream")
	expect(t, s.public("GET", ""), http.StatusOK, `["one"]`)
	n.Push("room", `"hello"`, "?expire=60")
	expect(t, stream{t, n, "room"}.admin("PUT", ""), http.StatusConflict, "not_a_stream")
}

func TestLimitsNameTheirSettings(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-message-bytes", "2KiB", "--namespace", `[{"prefix":"small:","stream_max_bytes":"1KiB"},{"prefix":"brief:","stream_expire":"1s"}]`)
	s, part := create(t, n, "small:1"), `"`+strings.Repeat("x", 600)+`"`
	s.append(part)
	expect(t, s.admin("POST", part), http.StatusRequestEntityTooLarge, "stream_max_bytes")
	expect(t, s.admin("POST", `"`+strings.Repeat("x", 3000)+`"`), http.StatusRequestEntityTooLarge, "max_message_bytes")
	s.append("", "Stream-Closed", "true")
	expect(t, s.public("GET", ""), http.StatusOK, "["+part+"]", "Stream-Closed", "true")

	brief := create(t, n, "brief:1", "Stream-Closed", "true")
	testkit.Eventually(t, "the leader removes the stream", func() bool {
		return testkit.ParseJSON[struct{ Stored int }](t, testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/brief:1"), "")).Stored == 0
	})
	expect(t, brief.public("GET", ""), http.StatusNotFound, "stream_not_found")
}

func TestRepeatedAppendIsStoredOnceAfterACrash(t *testing.T) {
	t.Parallel()
	s := create(t, testkit.StartNode(t), "answer")
	producer := []string{"Producer-Id", "writer", "Producer-Epoch", "0", "Producer-Seq", "0"}
	expect(t, s.admin("POST", "1", producer...), http.StatusOK, "")
	s.n = s.n.Restart()
	expect(t, s.admin("POST", "1", producer...), http.StatusNoContent, "", "Producer-Seq", "0")
	expect(t, s.public("GET", ""), http.StatusOK, "[1]")
}

func TestEventLoopsServeTheAppendsThatFollowAPut(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		c := testkit.Dial(t, n.Admin[0])
		send := func(method, body string) testkit.Response {
			c.Send(fmt.Sprintf("%s /v1/stream/a/b HTTP/1.1\r\nHost: localhost\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s", method, jsonType, len(body), body))
			return receive(c)
		}
		expect(t, send("PUT", "0"), http.StatusCreated, "")
		expect(t, send("POST", "1"), http.StatusNoContent, "")
		expect(t, send("POST", "[2, 3]"), http.StatusNoContent, "")
		if got := n.MetricValue("gopush_http_loop_requests_total"); got != 2 {
			t.Errorf("event loops have served %v requests, want 2", got)
		}
		expect(t, send("POST", "{"), http.StatusBadRequest, "JSON")
		expect(t, send("GET", ""), http.StatusOK, "[0,1,2, 3]")
	})
}

func TestOtherProtocolsFollowAJSONStream(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	s := create(t, n, "answer")
	s.append(`{"n":1}`)
	events := testkit.OpenStream(t, n.Public[0], "/v1/sub/answer?after=0", "Accept", testkit.EventStreamType)
	events.ReadStart()
	centrifuge := testkit.ConnectWire(t, n, "{}")
	centrifuge.Ask("subscribe", `{"channel":"answer"}`)
	s.append(`{"n":2}`, "Stream-Closed", "true")
	centrifuge.ExpectPush("answer", `{"n":2}`)
	var id string
	for _, want := range []string{`{"n":1}`, `{"n":2}`} {
		events.Line() // The event begins with its ID.
		id = events.Expect("answer", want)
	}
	n.ExpectWhy("answer", id, testkit.DeliveredOrLate)
}
