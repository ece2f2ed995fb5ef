package serverapi

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/web"
)

// No body may make a parser panic, or yield a command whose method is unknown.
func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"id":1,"method":"publish","params":{"channel":"k","data":1,"tags":[]}}` + "\n" + `{"method":9}`))
	f.Add([]byte(`{"commands":[{"subscribe":{"user":"42","recover_since":{"offset":1e16}}},{"other":{}},null]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		lines, _ := parseLines(body)
		batch, _ := parseBatch(body)
		for i, c := range append(lines, batch...) {
			if mayBeEmpty := i >= len(lines); !isKnown(c.Method) && !(mayBeEmpty && c.Method == "") {
				t.Errorf("%q has the unknown method %q", body, c.Method)
			}
			if p, err := parsePublish(c.Params); err == nil && len(p.Data) == 0 {
				t.Errorf("%q is a publication without data", c.Params)
			}
			_, _ = parseControl(c.Params)
		}
	})
}

func TestMalformedBodiesAreRefusedWithTheirCause(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		parse      func([]byte) ([]command, error)
		body, want string
	}{
		{parseLines, `{"method":-1}`, "command 1: "},
		{parseLines, `{"method":12}{"method":13}`, "command 2: "},
		{parseLines, strings.Repeat("{}", maxCommands+1), "at most 100000 commands"},
		{parseBatch, `{"commands":[{}` + strings.Repeat(",{}", maxCommands) + "]}", "at most 100000 commands"},
	} {
		if _, err := tt.parse([]byte(tt.body)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.50s gives %v, want %q", tt.body, err, tt.want)
		}
	}
}

func TestOtherEncodingsAreRefused(t *testing.T) {
	t.Parallel()
	const utf16 = "{\x00}\x00"
	if _, err := checkBody([]byte(utf16)); err == nil || !strings.Contains(err.Error(), "not UTF-8") {
		t.Errorf("UTF-16 gives %v, want an error about the encoding", err)
	}
	for _, contentType := range []string{"application/grpc", "application/x-protobuf"} {
		_, err := readBody(nil, &http.Request{Header: http.Header{"Content-Type": {contentType}}})
		if e, ok := errors.AsType[*web.Error](err); !ok || e.Status != http.StatusUnsupportedMediaType {
			t.Errorf("%s gives %v, want the status 415", contentType, err)
		}
	}
}

// Generated clients send all methods of a command, and the unused ones are null.
func TestBatchIgnoresMethodsThatAreNull(t *testing.T) {
	t.Parallel()
	got, err := parseBatch([]byte(`{"commands":[{"publish":null,"info":{},"history":null}]}`))
	if err != nil || len(got) != 1 || got[0].Method != "info" {
		t.Errorf("got %+v, %v, want the command info", got, err)
	}
}

func TestInvalidParametersAreRefusedWithTheirCause(t *testing.T) {
	t.Parallel()
	text := func(n int) string { return `"` + strings.Repeat("x", n) + `"` }
	for _, tt := range []struct {
		method       methodName
		params, want string
	}{
		{"broadcast", `{"data":1,"version":-1}`, "version is negative"},
		{"broadcast", `{"data":1,"idempotency_key":` + text(256) + `}`, "at most 255 bytes"},
		{"broadcast", `{"data":1,"version_epoch":` + text(256) + `}`, "at most 255 bytes"},
		{"broadcast", `{"data":1,"tags":{"a":` + text(8*message.MaxMetaBytes) + `}}`, "the tags have more than"},
		{"broadcast", `{"data":1,"channels":[""` + strings.Repeat(`,""`, maxCommands) + `]}`, "1 to 100000 channels"},
		{"subscribe", `{"user":"42","b64info":"ew=="}`, "b64info must encode JSON"},
		{"subscribe", `{"user":"42","info":` + text(message.MaxMetaBytes/4) + `}`, "info may have at most"},
		{"subscribe", `{"user":"42","expire_at":1500000000}`, "in the past"},
		{"subscribe", `{"user":"42","info":{},"expire_at":4000000000}`, "channel is missing"},
		{"disconnect", `{"user":"42","disconnect":{"code":5000}}`, "between 3000 and 4999"},
		{"disconnect", `{"user":"42","disconnect":{"reason":` + text(124) + `}}`, "at most 123 bytes"},
		{"disconnect", `{"user":"42","session":"s"}`, "by session"},
		{"disconnect", `{"user":"42","data":` + text(maxControlBytes) + `}`, "the parameters may have at most"},
		{"disconnect", `null`, "params is missing"},
		{"refresh", `{"user":"42","expire_at":3600}`, "looks like a duration"},
	} {
		_, err := methods[tt.method].run(new(API), &call{ctx: t.Context(), params: []byte(tt.params)})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s %.60s gives %v, want %q", tt.method, tt.params, err, tt.want)
		}
	}
}
