package web_test

import (
	"strings"
	"testing"
)

const (
	grussJSON = `{"text":"Grüße 你好"}`
	// utf16Quoted is the JSON string "é" in UTF-16, as Notepad and PowerShell save it.
	utf16Quoted = "\xff\xfe\"\x00\xe9\x00\"\x00"
)

func TestTextIsDecodedOrRefused(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		contentType, body string
		want              string // the pushed payload
		refused           string // for a refusal, the code and a part of the message
		warned            bool
	}{
		"UTF-8 without a type":                 {"", grussJSON, grussJSON, "", false},
		"UTF-8 of curl -d":                     {"application/x-www-form-urlencoded", "Grüße", "Grüße", "", false},
		"a mark without a type":                {"", "\ufeff" + grussJSON, grussJSON, "", false},
		"UTF-16 without a type":                {"", utf16Quoted, `"é"`, "", false},
		"UTF-16 of curl --data-binary":         {"application/x-www-form-urlencoded", utf16Quoted, `"é"`, "", false},
		"Latin-1 JSON without a type":          {"", "{\"text\":\"\xe9\"}", "", "bad_body: line 1, column 10: not UTF-8; save the text as UTF-8", false},
		"Latin-1 JSON of PowerShell":           {"application/x-www-form-urlencoded", "{\"text\":\"\xe9\"}", "", "bad_body", false},
		"Latin-1 without a type":               {"", "Gr\xfc\xdfe", "Gr\xfc\xdfe", "", true},
		"bytes without a type":                 {"", "\x00\xff\r\n{", "\x00\xff\r\n{", "", true},
		"bytes like UTF-16":                    {"", "\xff\xfe\x00\x01", "\xff\xfe\x00\x01", "", true},
		"text with NUL without a type":         {"", "a\x00b\x00", "a\x00b\x00", "", false},
		"bytes":                                {"application/octet-stream", "\ufeff\xff", "\ufeff\xff", "", false},
		"a mark that is bytes":                 {"application/octet-stream", "\ufeffa", "\ufeffa", "", false},
		"bytes with a charset":                 {"application/x-protobuf; charset=UTF-8", "\xff", "\xff", "", false},
		"a form of curl -F":                    {"multipart/form-data; boundary=x", "--x\r\n\r\nhi\r\n--x--", "", "bad_body: the body is a form", false},
		"a form's type without a boundary":     {"multipart/form-data", "hi", "hi", "", false},
		"XML in Latin-1":                       {"application/xml; charset=iso-8859-1", "\xe9", "é", "", false},
		"a script in Latin-1":                  {"application/javascript; charset=iso-8859-1", "\xe9", "é", "", false},
		"YAML in Latin-1":                      {"application/yaml; charset=iso-8859-1", "\xe9", "é", "", false},
		"an image":                             {"image/png", "\x89PNG", "\x89PNG", "", false},
		"text":                                 {"text/plain", "Grüße", "Grüße", "", false},
		"text with a mark":                     {"text/plain;charset=UTF-8", "\ufeffGrüße", "Grüße", "", false},
		"Latin-1 with a matching Content-Type": {"text/plain; charset=ISO-8859-1", "Gr\xfc\xdfe", "Grüße", "", false},
		"windows-1252 in quotation marks":      {`application/json; charset="windows-1252"`, "\"\x80\"", `"€"`, "", false},
		"GBK with a matching Content-Type":     {"text/plain; charset=GBK", "\xc4\xe3\xba\xc3", "你好", "", false},
		"a form with a matching Content-Type":  {"application/x-www-form-urlencoded; charset=iso-8859-1", "\xe9", "é", "", false},
		"UTF-16 that says so, without one":     {"text/plain; charset=utf-16", "\xe9\x00", "é", "", false},
		"Latin-1 that says text":               {"text/plain", "a\nGr\xfc\xdfe", "", "bad_body: line 2, column 3: not UTF-8", false},
		"Latin-1 that says UTF-8":              {"text/plain; charset=utf-8", "\xe9", "", "bad_body", false},
		"Latin-1 that says JSON":               {"application/vnd.x+json", "\"\xe9\"", "", "bad_body", false},
		"text with NUL":                        {"text/plain; charset=utf-8", "a\x00b\x00", "a\x00b\x00", "", false},
		"text that ends with Ctrl-Z":           {"text/plain; charset=utf-8", "AT\r\x1a", "AT\r\x1a", "", false},
		"JSON before a Ctrl-Z":                 {"", "{}\r\n\x1a", "{}\r\n\x1a", "", false},
		"half a character of UTF-16":           {"text/plain", "\xff\xfea\x00\x3d\xd8", "", "bad_body: line 1, column 2", false},
		"GBK that is cut off":                  {"text/plain; charset=GBK", "\xc4\xe3\xba", "", "bad_body: line 1, column 2: not GBK", false},
		"an unknown charset":                   {"text/plain; charset=klingon", "a", "", `charset: unknown charset "klingon" in Content-Type`, false},
		"an invalid type":                      {"?;;", "a", "a", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newFakeNode()
			w := doRequest(loopback.admin(n.Config), "POST", "/v1/push/k?expire=0", tt.body, contentTypeHeader(tt.contentType)...)
			if got := strings.Join(n.keys.payloads(), "|"); tt.refused == "" && got != "k 0s "+tt.want || tt.refused != "" && got != "" {
				t.Errorf("pushed %q, want %q; answer %s", got, tt.want, w.Body)
			}
			code, part, _ := strings.Cut(tt.refused, ": ")
			if body := w.Body.String(); !strings.Contains(body, code) || !strings.Contains(strings.ReplaceAll(body, `\"`, `"`), part) || (w.Code == 200) != (tt.refused == "") {
				t.Errorf("answer %d %s, want %q", w.Code, body, tt.refused)
			}
			if got := strings.Contains(w.Body.String(), `"warning":"the body is not UTF-8`); got != tt.warned {
				t.Errorf("answer %s, want a warning: %v", w.Body, tt.warned)
			}
			compareLoopWithHTTP(t, loopback, func(*meteredNode) {}, postRequest("/v1/push/k", tt.body, contentTypeHeader(tt.contentType)...))
		})
	}
}

// contentTypeHeader returns the Content-Type header for doRequest, or nil if contentType is empty.
func contentTypeHeader(contentType string) []string {
	if contentType == "" {
		return nil
	}
	return []string{"Content-Type: " + contentType}
}

// The size limit applies to the decoded text, which may be longer than the body.
func TestSizeLimitAppliesToDecodedText(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	const maxBytes = 100
	n.settings.MaxMessageBytes = maxBytes
	w := doRequest(loopback.admin(n.Config), "POST", "/v1/push/k", strings.Repeat("\x80", maxBytes), "Content-Type: text/plain; charset=windows-1252")
	if w.Code != 413 || len(n.keys.pushed) > 0 {
		t.Errorf("%d bytes that are three times as many in UTF-8: %d %s, want 413", maxBytes, w.Code, w.Body)
	}
}

func TestSizeLimitAppliesToDecodedJSON(t *testing.T) {
	t.Parallel()
	h := loopback.admin(newFakeNode().withTokens(t).Config)
	w := doRequest(h, "POST", "/v1/keys/k1/tokens", `{"token":"`+strings.Repeat("\x80", 2000)+`"}`, "Content-Type: application/json; charset=windows-1252")
	wantError(t, w, "POST of a body that is three times as large in UTF-8", 413, "too_large", "4096")
}

// The error for a body that is not a batch shows the expected format.
func TestMalformedBatchErrorShowsFormat(t *testing.T) {
	t.Parallel()
	for _, body := range []string{`[{"key":"k","payload":1}]`, `{"key":"k","payload":1}`, "{\"key\":\"k\",\"payload\":1}\n{\"key\":\"k\",\"payload\":2}\n", `{"messages":[`} {
		w := doRequest(loopback.admin(newFakeNode().Config), "POST", "/v1/push", body)
		if w.Code != 400 || !strings.Contains(w.Body.String(), `a batch is {\"messages\":[`) {
			t.Errorf("%s is answered %d %s, want 400 and the shape of a batch", body, w.Code, w.Body)
		}
	}
}

func TestJSONIsDecodedFromAnyEncoding(t *testing.T) {
	t.Parallel()
	utf16 := func(ascii string) string { // The result is little-endian and has a byte-order mark.
		return "\xff\xfe" + strings.Join(strings.Split(ascii, ""), "\x00") + "\x00"
	}
	for _, tt := range []struct{ name, target, contentType, body, want string }{
		{"a batch with a mark", "/v1/push", "", "\ufeff" + `{"messages":[{"key":"é","payload":"é"}]}`, `é 168h0m0s "é"`},
		{"a batch in UTF-16", "/v1/push", "application/json", utf16(`{"messages":[{"key":"k","payload":1}]}`), "k 168h0m0s 1"},
		{"a batch in Latin-1", "/v1/push", "application/json; charset=iso-8859-1", "{\"messages\":[{\"key\":\"\xe9\",\"payload\":1}]}", "é 168h0m0s 1"},
		{"a batch in Latin-1, without a charset", "/v1/push", "application/json", "{\"messages\":[{\"key\":\"\xe9\",\"payload\":1}]}", ""},
		{"legacy with a mark", "/1/admin/push/private?key=k&expire=0", "", "\ufeff" + grussJSON, "k 0s " + grussJSON},
		{"legacy in UTF-16", "/1/admin/push/private?key=k&expire=0", "", utf16(`{"a":1}`), `k 0s {"a":1}`},
		{"legacy in Latin-1, without a charset", "/1/admin/push/private?key=k&expire=0", "", "\"\xe9\"", ""},
		{"legacy many with a mark", "/1/admin/push/mprivate?expire=0", "", "\ufeff" + `{"m":"1","k":"k"}`, "k 0s 1"},
		{"legacy many in Latin-1, without a charset", "/1/admin/push/mprivate?expire=0", "", "{\"m\":\"1\",\"k\":\"\xe9\"}", ""},
		{"a key with a mark", "/v1/push/%EF%BB%BFk", "", "1", ""},
		{"a key of a batch with a mark", "/v1/push", "", `{"messages":[{"key":"\ufeffk","payload":1}]}`, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newFakeNode()
			w := doRequest(loopback.admin(n.Config), "POST", tt.target, tt.body, contentTypeHeader(tt.contentType)...)
			if got := strings.Join(n.keys.payloads(), "|"); got != tt.want {
				t.Errorf("POST %s %q pushed %q, want %q; answer %s", tt.target, tt.body, got, tt.want, w.Body)
			}
			compareLoopWithHTTP(t, loopback, func(*meteredNode) {}, postRequest(tt.target, tt.body, contentTypeHeader(tt.contentType)...))
		})
	}
}

// The error names an invalid character that a web page or a word processor put into JSON, and gives
// its position.
func TestJSONSyntaxErrorsHavePosition(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ contentType, body, code, want string }{
		"typographic quotation marks": {"", `{“messages”:[{"key":"k","payload":"„hi“"}]}`, "bad_body", `line 1, column 2: “ is no quotation mark here; type "`},
		"a no-break space":            {"", "{\n \u00a0\"messages\":[]}", "bad_body", "line 2, column 2: it has an invisible character, U+00A0 (no-break space)"},
		"a comma too many":            {"", "{\"messages\":[\n{\"key\":\"é\",\"payload\":1},]}", "bad_body", "line 2, column 25: invalid character ']'"},
		"the end is missing":          {"", `{"messages":[`, "bad_body", "line 1, column 14: unexpected end of JSON input"},
		"seconds as a word":           {"", `{"messages":[{"key":"k","payload":1,"expire":"sixty"}]}`, "bad_body", "expire is a number of seconds"},
		"a form":                      {"multipart/form-data; boundary=x", "--x\r\n\r\n{}\r\n--x--", "bad_body", "the body is a form (multipart/form-data)"},
		"nothing":                     {"", "", "bad_body", "the body has no text"},
		"a mark and nothing else":     {"application/json", "\ufeff", "bad_body", "the body has no text"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := doRequest(loopback.admin(newFakeNode().Config), "POST", "/v1/push", tt.body, contentTypeHeader(tt.contentType)...)
			wantError(t, w, tt.body, 400, tt.code, strings.ReplaceAll(tt.want, `"`, `\"`))
		})
	}
}

// On gopush-cluster's paths, an error is only a number, so a header gives the reason.
func TestLegacyErrorsHaveReasonHeader(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ target, body, want string }{
		{"/1/admin/push/private?key=k&expire=60s", "{}", "expire is a number of seconds"},
		{"/1/admin/push/private?key=k&expire=60", "hello", "the body is not exactly one JSON value"},
		{"/1/admin/push/private?key=k%0D%0AX:1&expire=60", "{}", "control character U+000D"},
		{"/1/admin/push/mprivate?expire=60", `{"m":{},"k":"a"}`, "the body is not an object of strings"},
		{"/1/admin/msg/del", `{"key":"k"}`, "bad key: empty"},
		{"/1/admin/push/private?key=k&expire=60", "{}", ""},
	} {
		w := doRequest(loopback.admin(newFakeNode().Config), "POST", tt.target, tt.body)
		if got := w.Header().Get("Gopush-Reason"); !strings.Contains(got, tt.want) || tt.want == "" && got != "" || w.Code != 200 {
			t.Errorf("POST %s %s = %d %s with the reason %q, want %q", tt.target, tt.body, w.Code, w.Body, got, tt.want)
		}
	}
}
