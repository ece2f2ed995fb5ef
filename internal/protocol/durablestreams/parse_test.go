package durablestreams

import (
	"bytes"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"gopush/internal/feature/streams"
)

func FuzzOffset(f *testing.F) {
	for _, text := range []string{"-1", "now", "", "0001798361234567_0000000000001204", "9999999999999999_9999999999999999", "000179836123456-_0000000000001204"} {
		f.Add(text, int64(17983612345671204))
	}
	f.Fuzz(func(t *testing.T, text string, other int64) {
		offset, err := parseOffset("offset", text)
		if err != nil || text == "-1" || text == "now" {
			return
		}
		if got := formatOffset(offset); got != text {
			t.Errorf("%q is parsed as %d, which is formatted as %q", text, offset, got)
		}
		if other >= 0 && (offset < other) != (text < formatOffset(other)) {
			t.Errorf("the texts of %d and %d sort differently", offset, other)
		}
	})
}

func FuzzQuery(f *testing.F) {
	f.Add("offset=-1&live=sse&cursor=5&token=x")
	f.Add("offset=now&offset=%zz")
	f.Fuzz(func(t *testing.T, raw string) {
		if q, err := parseQuery(raw); err == nil && (q.offset < streams.AtTail || q.live != "" && q.live != liveSSE && q.live != liveLongPoll) {
			t.Errorf("parseQuery(%q) = %+v", raw, q)
		}
	})
}

func FuzzCreate(f *testing.F) {
	f.Add("text/plain; charset=utf-8", "60", "", "30", "", "", "")
	f.Add("", "", "2030-01-31t12:00:00+01:00", "", "/v1/stream/a%2Fb", "-1", "3")
	f.Add("text/plain\r\nX: y", "99999999999", "", "", "", "", "0")
	f.Fuzz(func(t *testing.T, contentType, ttl, expiresAt, timeout, source, offset, subOffset string) {
		h := http.Header{}
		for name, value := range map[string]string{
			"Content-Type": contentType, headerTTL: ttl, headerExpiresAt: expiresAt, headerWriterTimeout: timeout,
			headerForkedFrom: source, headerForkOffset: offset, headerForkSubOffset: subOffset,
		} {
			if value != "" {
				h.Set(name, value)
			}
		}
		c, err := parseCreate(h, 0)
		isBad := c.TTL < 0 || c.WriterTimeout < 0 || c.HasTTL && !c.ExpiresAt.IsZero() || strings.ContainsAny(c.ContentType, "\r\n") ||
			c.Fork == nil && c.ContentType == "" || c.Fork != nil && (c.Fork.Source == "" || c.Fork.SubOffset < 0)
		if err == nil && isBad {
			t.Errorf("parseCreate(%v) = %+v", h, c)
		}
	})
}

// A read returns the values of the accepted appends, and no other append is accepted.
func FuzzJSONAppend(f *testing.F) {
	for _, body := range []string{`{"a":1}`, " [1,\r\n [2]] \n", "[ ]", "[[]]", `"]"`, "1 2", "\uFEFF1", "\"\xff\"", ""} {
		f.Add([]byte(body), "1")
	}
	f.Fuzz(func(t *testing.T, body []byte, seq string) {
		a, err := parseAppend(appendHeaders{contentType: "application/json", producerID: "p", producerEpoch: "0", producerSeq: seq}, body)
		if err != nil {
			return
		}
		var want, got []json.RawMessage
		if trimmed := bytes.TrimSpace(body); trimmed[0] != '[' || json.Unmarshal(body, &want) != nil {
			want = []json.RawMessage{trimmed}
		}
		joined := joinChunks(true, []streams.Chunk{{Payload: a.Payload}, {Payload: a.Payload}})
		if err := json.Unmarshal(joined, &got); err != nil || !reflect.DeepEqual(got, append(want, want...)) {
			t.Errorf("two appends of %q are read as %s", body, joined)
		}
		if formatInt(a.Producer.Seq) != seq {
			t.Errorf("the Producer-Seq %q is parsed as %d", seq, a.Producer.Seq)
		}
	})
}

// A client decodes a text as it was appended, apart from the form of its line breaks.
func FuzzTextEvent(f *testing.F) {
	for _, text := range []string{" world", "a\r\n\r\nevent: control\rdata: x\n", "\n  indented"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		event := string(textFormat.appendDataEvent(nil, []byte(text)))
		var lines []string
		for line := range strings.SplitSeq(strings.TrimSuffix(strings.TrimPrefix(event, "event: data\n"), "\n\n"), "\n") {
			data, ok := strings.CutPrefix(line, "data:")
			if !ok || strings.Contains(data, "\r") {
				t.Fatalf("the event for %q has the line %q", text, line)
			}
			lines = append(lines, strings.TrimPrefix(data, " "))
		}
		if got, want := strings.Join(lines, "\n"), strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text); got != want {
			t.Errorf("a client decodes %q, want %q", got, want)
		}
	})
}

func TestInvalidHeadersOfACreationAreNamed(t *testing.T) {
	t.Parallel()
	for _, tt := range [][]string{
		{headerTTL, "60", "60"},
		{headerWriterTimeout, "4000000000"},
		{"Content-Type", "json"},
		{"Content-Type", "text/plain; charset"},
		{"Content-Type", "text/plain\r\n"},
		{headerExpiresAt, "1970-01-01T00:00:00Z"},
		{headerForkedFrom, "source"},
	} {
		name, h := tt[0], http.Header{}
		for _, value := range tt[1:] {
			h.Add(name, value)
		}
		if _, err := parseCreate(h, 0); err == nil || !strings.HasPrefix(err.Error(), name+" is ") {
			t.Errorf("%q gives %v, want an error about that header", h, err)
		}
	}
}

func TestInvalidAppendsAreRefusedWithTheirCause(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ contentType, body, want string }{
		{"", "1", "Content-Type is missing"},
		{"text/plain", "", "the body is empty"},
		{"application/json", " ", "must be one JSON value"},
		{"application/json", "\"\xff\"", "not UTF-8"},
		{"application/json", "\uFEFF1", "byte order mark"},
		{"application/json", strings.Repeat("[", 600) + strings.Repeat("]", 600), "levels deep"},
	} {
		if _, err := parseAppend(appendHeaders{contentType: tt.contentType}, []byte(tt.body)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.20q of the type %q gives %v, want %q", tt.body, tt.contentType, err, tt.want)
		}
	}
}

func TestIncompleteProducerIsToldToSendAllHeaders(t *testing.T) {
	t.Parallel()
	for _, h := range []appendHeaders{{producerID: "p", producerEpoch: "1"}, {producerID: "p", producerSeq: "1"}} {
		if _, err := parseAppend(h, nil); err == nil || !strings.Contains(err.Error(), "send all of") {
			t.Errorf("%+v gives %v, want a request for all three headers", h, err)
		}
	}
}

func TestReadWithTwoOffsetsIsRefused(t *testing.T) {
	t.Parallel()
	if q, err := parseQuery("offset=now&offset=-1"); err == nil {
		t.Errorf("the query is parsed as %+v, want an error", q)
	}
}
