package streams

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestLongPollsReuseTheirConnection(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--namespace", `{"prefix":"quick","stream_poll_timeout":"1s"}`}, func(t *testing.T, n *testkit.Node) {
		s, c := create(t, n, "answer"), n.DialPublic()
		for _, value := range []string{"1", "2"} {
			s.startPoll(c, "", 1)
			offset := s.append(value)
			expect(t, receive(c), http.StatusOK, "["+value+"]", "Stream-Next-Offset", offset, "Stream-Up-To-Date", "true", "Content-Type", jsonType)
			s.awaitSubscribers(0)
		}
		c.Send("GET " + create(t, n, "quick").path() + "?offset=-1&live=long-poll HTTP/1.1\r\nHost: localhost\r\n\r\n")
		expect(t, receive(c), http.StatusNoContent, "", "Stream-Up-To-Date", "true", "Stream-Closed", "")
		s.startPoll(c, "", 1)
		s.append("", "Stream-Closed", "true")
		expect(t, receive(c), http.StatusNoContent, "", "Stream-Closed", "true", "Stream-Closed-Reason", "")
	})
}

func TestLongPollClosesAConnectionThatCannotBeReused(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		for key, rest := range map[string]string{"asked": "Connection: close\r\n\r\n", "pipelined": "\r\n" + testkit.TimeRequest} {
			s, c := create(t, n, key), n.DialPublic()
			c.Send("GET " + s.path() + "?offset=now&live=long-poll HTTP/1.1\r\nHost: localhost\r\n" + rest)
			s.awaitSubscribers(1)
			s.append("1")
			c.ExpectMatchAndEnd(`(?s)^HTTP/1.1 200 .*\r\nConnection: close\r\n.*\r\n\[1\]$`)
		}
	})
}

func TestLongPollOfABackendEndsWithoutAnError(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", `{"prefix":"","stream_poll_timeout":"1s"}`)
	url := n.AdminURL(create(t, n, "answer").path() + "?offset=now&live=long-poll")
	expect(t, testkit.DoHTTP(t, "GET", url, ""), http.StatusNoContent, "", "Stream-Up-To-Date", "true")
}

func TestDeletionEndsLiveReads(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	s, c := create(t, n, "answer"), n.DialPublic()
	events := s.follow("")
	s.startPoll(c, "", 2)
	expect(t, s.admin("DELETE", ""), http.StatusNoContent, "")
	create(t, n, "answer").append(`"of another stream"`)
	expectEnd(t, events)
	expect(t, receive(c), http.StatusNotFound, "stream_not_found")
}

// The deletion can happen before the poll has read the stream, before it has subscribed, during its
// catch-up, or afterwards. Many attempts reach all of these moments.
func TestLongPollThatRacesWithADeletionGetsAnError(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	for i := range 200 {
		s, c, backend := create(t, n, fmt.Sprint("answer", i)), n.DialPublic(), testkit.Dial(t, n.Admin[0])
		backend.Send("DELETE " + s.path() + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
		c.Send("GET " + s.path() + "?offset=now&live=long-poll HTTP/1.1\r\nHost: localhost\r\n\r\n")
		expect(t, receive(backend), http.StatusNoContent, "")
		expect(t, receive(c), http.StatusNotFound, "stream_not_found")
	}
}

func TestWriterTimeoutClosesTheStreamAndTellsTheBackend(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--events", "--namespace", `{"prefix":"answer:","stream_writer_timeout":"1s"}`)
	backend := testkit.OpenStream(t, n.Admin[0], "/v1/sub/$gopush:events?after=0")
	patient := create(t, n, "answer:patient", "Stream-Writer-Timeout", "0")
	create(t, n, "answer:finished", "Stream-Closed", "true")
	for _, s := range []stream{create(t, n, "answer:1"), create(t, n, "other", "Stream-Writer-Timeout", "2")} {
		expect(t, s.public("GET", "?offset=-1&live=sse"), http.StatusOK, `"streamClosed":true,"streamClosedReason":"abandoned"`)
		expect(t, s.public("HEAD", ""), http.StatusOK, "", "Stream-Closed", "true", "Stream-Closed-Reason", "abandoned")
		expect(t, s.admin("POST", "1"), http.StatusConflict, "stream_abandoned", "Stream-Closed", "true")
	}
	var reported string
	for range 2 {
		reported += string(backend.Next().Msg)
	}
	if strings.Count(reported, `"type":"stream.abandoned"`) != 2 || !strings.Contains(reported, `"key":"answer:1"`) || !strings.Contains(reported, `"key":"other"`) {
		t.Errorf("got the events %s, want stream.abandoned for answer:1 and other", reported)
	}
	patient.append("1")
}

func TestWriterTimeoutSurvivesACrash(t *testing.T) {
	t.Parallel()
	s := create(t, testkit.StartNode(t), "answer", "Stream-Writer-Timeout", "1")
	s.n = s.n.Restart()
	expect(t, s.public("GET", "?offset=-1&live=long-poll"), http.StatusNoContent, "", "Stream-Closed-Reason", "abandoned")
}

func TestReaderStopsTheWriterIfTheNamespaceAllowsIt(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", `{"prefix":"answer:","subscribe":"token","stream_stop":true}`)
	s, stop := create(t, n, "answer:1"), []string{"Stream-Stop", "true"}
	token := "token=" + n.RegisterToken("answer:1", "{}")
	events := s.follow("&" + token)
	expect(t, s.public("POST", "", stop...), http.StatusForbidden, `"token"`)
	expect(t, s.public("POST", "?"+token, append(stop, "Origin", "https://other.example")...), http.StatusForbidden, `"origin"`)
	end := s.append("1")
	expect(t, s.public("POST", "?"+token, stop...), http.StatusNoContent, "", "Stream-Closed-Reason", "stopped")
	expect(t, s.admin("POST", "2"), http.StatusConflict, "stream_stopped", "Stream-Closed", "true", "Stream-Next-Offset", end)
	expectEvent(t, events, "data", "[1]")
	expectEvent(t, events, "control", end)
	expectEvent(t, events, "control", end+`","streamClosed":true,"streamClosedReason":"stopped"`)
	expectEnd(t, events)

	other := create(t, n, "other")
	expect(t, other.public("POST", "", stop...), http.StatusForbidden, "stream_stop")
	other.append("1")
	expect(t, other.admin("POST", "", stop...), http.StatusNoContent, "", "Stream-Closed-Reason", "stopped")
}
