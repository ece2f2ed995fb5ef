package clients

import (
	"net/url"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// Formats with one message per line escape the Unicode characters that some readers treat as line
// ends.
func TestLineFormatsEscapeUnicodeLineBreaks(t *testing.T) {
	t.Parallel()
	const breaks, key = "\u0085\u2028\u2029", "k\u2028"
	n := testkit.StartNode(t)
	n.Push(url.PathEscape(key), `{"text":"`+breaks+`"}`, "")
	commands := `{"id":1,"connect":{}}` + "\n" + `{"id":2,"subscribe":{"channel":"` + key + `"}}` + "\n" +
		`{"id":3,"history":{"channel":"` + key + `","limit":1}}` + "\n"
	streams := map[string]*testkit.HTTPStream{
		"JSON lines": testkit.OpenStream(t, n.Public[0], "/v1/sub/"+url.PathEscape(key)+"?after=0"),
		"events":     testkit.OpenStream(t, n.Public[0], "/v1/sub/"+url.PathEscape(key)+"?after=0", "Accept", testkit.EventStreamType),
		"Centrifuge": testkit.OpenStream(t, n.Public[0], "/connection/sse?cf_connect="+url.QueryEscape(commands)),
	}
	for _, want := range []string{`{"text":"\u0085\u2028\u2029"}`, `"live\u0085\u2028\u2029"`} {
		for name, s := range streams {
			for line := ""; !strings.Contains(line, want); {
				line = s.Line()
				if strings.ContainsAny(line, breaks) {
					t.Fatalf("%s: got %q", name, line)
				}
			}
		}
		n.Push(url.PathEscape(key), "live"+breaks, "")
	}
}
