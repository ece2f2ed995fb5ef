package sse

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

func TestPositionNotices(t *testing.T) {
	t.Parallel()
	const ids = "1797964219429-7236,1797964219429-7240"
	for f, want := range map[format]string{
		lineFormat{}:          `{"position":"` + ids + `"}` + "\n",
		multiKeyEventFormat{}: "id: " + ids + "\nevent: position\n" + `data: {"position":"` + ids + `"}` + "\n\n",
	} {
		if got := f.appendPosition(nil, []int64{17979642194297236, 17979642194297240}); string(got) != want {
			t.Errorf("%T: got %q, want %q", f, got, want)
		}
	}
}

func TestUnknownLastMessageIsAGapOnlyAfterAReconnect(t *testing.T) {
	t.Parallel()
	for _, isReconnect := range []bool{false, true} {
		if got := (protocol{isReconnect: isReconnect}).startsWithGap(new(gateway.Join)); got != isReconnect {
			t.Errorf("with isReconnect = %t, startsWithGap() = %t", isReconnect, got)
		}
	}
}

func TestFormats(t *testing.T) {
	t.Parallel()
	m := &message.Message{ID: 17979642194297236, Payload: []byte("{\n \"a\": 1 }")}
	text := &message.Message{ID: 17979642194297240, Payload: []byte("a\nb\xff")}
	for _, tt := range []struct {
		name     string
		protocol format
		want     string
	}{
		{"lines", lineFormat{}, `{"id":"1797964219429-7236","key":"k\"\n","msg":{"a":1}}
{"id":"1797964219429-7240","key":"k","msg":"a\nb` + "\ufffd" + `","base64":"YQpi/w=="}
{"gap":true,"key":"k","first":"1797964219429-7236"}
{"end":"kicked","key":"k"}
{"end":"draining","retry_after":1.5}

`},
		{"events", eventFormat{}, `id: 1797964219429-7236
data: {"id":"1797964219429-7236","key":"k\"\n","msg":{"a":1}}

id: 1797964219429-7240
data: {"id":"1797964219429-7240","key":"k","msg":"a\nb` + "\ufffd" + `","base64":"YQpi/w=="}

event: gap
data: {"gap":true,"key":"k","first":"1797964219429-7236"}

event: end
data: {"end":"kicked","key":"k"}

retry: 1500
event: end
data: {"end":"draining","retry_after":1.5}

:

`},
	} {
		p := tt.protocol
		got := p.Append(nil, "k\"\n", m)
		got = p.Append(got, "k", text)
		got = p.appendGapNotice(got, "k", m.ID, nil)
		got = p.appendEndNotice(got, "k", "kicked", 0)
		got = p.appendEndNotice(got, "", "draining", 1500*time.Millisecond)
		got = p.appendFiller(got)
		if string(got) != tt.want {
			t.Errorf("%s:\n%s\nwant:\n%s", tt.name, got, tt.want)
		}
	}
	at := []int64{m.ID, 0}
	if got := string(appendID(nil, at)) + string(multiKeyEventFormat{}.Append(nil, "k", m)); got != `id: 1797964219429-7236,0-0
data: {"id":"1797964219429-7236","key":"k","msg":{"a":1}}

` {
		t.Errorf("an event of several keys is %q", got)
	}
}

// FuzzParse checks that every request is either parsed correctly or refused with a message.
func FuzzParse(f *testing.F) {
	for _, target := range []string{
		"/v1/sub/k", "/v1/sub?key=a&key=b&after=1797964219429-7236&after=0", "/v1/sub?key=a&token=t&after=17979642194297236", "/v1/sub?key=%ff", "/v1/sub?key=a;b",
	} {
		f.Add(target, "0-0,1-1")
	}
	f.Fuzz(func(t *testing.T, target, last string) {
		r, err := http.NewRequest(http.MethodGet, target, nil)
		if err != nil {
			return
		}
		r.Header.Set("Last-Event-ID", last)
		joins, err := parse(r, 50, 7)
		if err != nil {
			if err.Error() == "" {
				t.Errorf("%q is refused without a text", target)
			}
			return
		}
		if keys := r.URL.Query()["key"]; len(joins) != len(keys) || len(joins) > maxKeys {
			t.Fatalf("%q asks for %q, understood as %+v", target, keys, joins)
		}
		for i, j := range joins {
			if j.Key != r.URL.Query()["key"][i] || j.After < 0 {
				t.Errorf("%q is understood as %+v", target, joins)
			}
		}
	})
}

func TestLastEventIDOfOtherKeysIsRefusedWithItsRemedy(t *testing.T) {
	t.Parallel()
	r := httptest.NewRequest(http.MethodGet, "/v1/sub?key=a&key=b&key=c", nil)
	r.Header.Set("Last-Event-ID", "1-0,2-0")
	if _, err := parse(r, 50, 7); err == nil || !strings.Contains(err.Error(), "the last event's ID has 2 parts") {
		t.Errorf("parse() = %v, want an error about the last event's ID", err)
	}
}

// A temporarily rejected browser gets the retry time. It also gets an event ID with the position
// that it asked for, so that it sends this position again when it reconnects.
func TestRejectedBrowserGetsRetryTime(t *testing.T) {
	t.Parallel()
	busy := &gateway.Refusal{Status: http.StatusServiceUnavailable, Code: "busy", Text: "later", RetryAfter: 1500 * time.Millisecond}
	w := httptest.NewRecorder()
	sendEnd(w, []gateway.Join{{After: 17979642194297236}}, busy, false)
	if w.Code != http.StatusOK || !bytes.HasPrefix(w.Body.Bytes(), []byte("id: 1797964219429-7236\nretry: 1500\n")) || !strings.Contains(w.Header().Get("Content-Type"), "event-stream") {
		t.Errorf("a browser got %d %s, want a stream with a retry time", w.Code, w.Body)
	}
}

func TestUnicodeLineBreaksAreEscaped(t *testing.T) {
	t.Parallel()
	const breaks, escaped = "\u0085\u2028\u2029", `\u0085\u2028\u2029`
	for _, f := range []format{lineFormat{}, eventFormat{}, multiKeyEventFormat{}} {
		got := f.Append(nil, breaks, &message.Message{Payload: []byte(`{"` + breaks + `":1}`)})
		got = f.Append(got, "k", &message.Message{Payload: []byte(breaks), Text: true})
		got = f.appendEndNotice(f.appendGapNotice(got, breaks, 1, nil), breaks, "kicked", 0)
		if n := bytes.Count(got, []byte(escaped)); n != 5 {
			t.Errorf("%T escapes %d of 5 strings: %q", f, n, got)
		}
	}
}

// An empty chunk would end the response.
func TestEmptyOutputIsNoChunk(t *testing.T) {
	t.Parallel()
	if got := withChunks(eventFormat{}).AppendNotices([]byte("before"), "k", nil); string(got) != "before" {
		t.Errorf("got %q, want nothing appended", got)
	}
}

func TestLateRefusalIsACompleteResponseWithItsRetryTime(t *testing.T) {
	t.Parallel()
	for retry, want := range map[time.Duration]bool{0: false, 1500 * time.Millisecond: true} {
		st := &stream{isChunked: true}
		got := string(st.refuse(nil, &gateway.Refusal{Status: http.StatusServiceUnavailable, RetryAfter: retry}))
		if strings.Contains(got, "Retry-After") != want || want && !strings.Contains(got, "\r\nRetry-After: 2\r\n") {
			t.Errorf("with the retry time %v, the response is %q", retry, got)
		}
		if st.IsTruncated() {
			t.Error("the response counts as truncated")
		}
	}
}

func TestPostponedDeviceStillResumesFromItsSavedPosition(t *testing.T) {
	t.Parallel()
	joins := make([]gateway.Join, 2)
	joins[0].Device = "phone"
	joins[1].Device, joins[1].Resume, joins[1].After = "phone", true, 8
	if got := requestedPositions(joins); got[0] != savedPosition || got[1] != 8 {
		t.Errorf("the positions are %v, want the saved one and 8", got)
	}
}

func TestAccessOfAnAdminIsCheckedBetweenPings(t *testing.T) {
	t.Parallel()
	admin := &stream{isAllowed: func() bool { return true }}
	if got, ping := admin.timerInterval(), new(stream).timerInterval(); got >= ping {
		t.Errorf("the access is checked every %v, want less than the %v between pings", got, ping)
	}
}
