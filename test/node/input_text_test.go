package node

import (
	"encoding/binary"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf16"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// storedPayloads returns the stored payloads of key as JSON values, separated by spaces.
func storedPayloads(n *testkit.Node, key string) string {
	n.T.Helper()
	var got struct {
		Data struct {
			Msgs []struct{ Msg json.RawMessage }
		}
	}
	body := testkit.DoHTTP(n.T, "GET", n.PublicURL("/1/msg/get?m=0&k="+key), "").Body
	if err := json.Unmarshal([]byte(body), &got); err != nil {
		n.T.Fatalf("%s: %v", body, err)
	}
	var all []string
	for _, m := range got.Data.Msgs {
		all = append(all, string(m.Msg))
	}
	return strings.Join(all, " ")
}

// encodeUTF16 encodes text in UTF-16, which Windows editors call "Unicode".
func encodeUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

// editorEncodings returns text in the encodings and line end styles that common editors produce.
// The input must use LF line ends.
func editorEncodings(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"as it is": text, "a byte-order mark": "\ufeff" + text, "CR LF": crlf, "CR LF and a mark": "\ufeff" + crlf,
		"UTF-16 LE": encodeUTF16(binary.LittleEndian, "\ufeff"+crlf), "UTF-16 BE": encodeUTF16(binary.BigEndian, "\ufeff"+crlf),
		"no last line end": strings.TrimSuffix(text, "\n"),
	}
}

// Clients receive the same messages regardless of the encoding and the line ends of the input.
func TestInputInEditorEncodings(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	const lines, document = "{\"name\":\"Zoë\"}\n{\"name\":\"你\"}\n", "{\n  \"name\": \"Zoë\"\n}\n"
	for name, saved := range editorEncodings(lines) {
		key := strings.ReplaceAll(name, " ", "-")
		if _, output, code := testkit.RunCommand(t, saved, "push", key, "--addr", n.Admin[0]); code != 0 {
			t.Errorf("lines with %s: %d %s", name, code, output)
		}
		if got := storedPayloads(n, key); got != `{"name":"Zoë"} {"name":"你"}` {
			t.Errorf("lines with %s: clients get %s", name, got)
		}
	}
	for name, saved := range editorEncodings(document) {
		for _, contentType := range []string{"", "application/json", "application/x-www-form-urlencoded"} {
			key := "body-" + strings.ReplaceAll(name, " ", "-") + strings.ReplaceAll(contentType, "/", "-")
			for _, path := range []string{"/v1/push/" + key, "/1/admin/push/private?expire=60&key=" + key} {
				if a := testkit.DoHTTP(t, "POST", n.AdminURL(path), saved, "Content-Type", contentType); a.Status != 200 || strings.Contains(a.Body, "warning") {
					t.Errorf("JSON with %s, %q, to %s: %d %s", name, contentType, path, a.Status, a.Body)
				}
			}
			if got := storedPayloads(n, key); got != `{"name":"Zoë"} {"name":"Zoë"}` {
				t.Errorf("JSON with %s, %q: clients get %s", name, contentType, got)
			}
		}
	}
	for name, saved := range editorEncodings("{\"messages\":[{\"key\":\"batch\",\"payload\":\n1}]}\n") {
		if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push"), saved); a.Status != 200 {
			t.Errorf("a batch with %s: %d %s", name, a.Status, a.Body)
		}
	}
}
