package node

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// One invalid entry does not affect the others, whether in an HTTP batch, in the lines for gopush
// push, or in a Redis pipeline.
func TestInputWithOneBadEntry(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-message-bytes", "1024")
	long := strings.Repeat("k", 256)
	for name, entry := range map[string]string{
		"an empty key": `{"key":"","payload":2}`, "no key": `{"payload":2}`, "null": `null`, "a key that is a number": `{"key":7,"payload":2}`,
		"a long key": `{"key":"` + long + `","payload":2}`, "no payload": `{"key":"b"}`, "a large payload": `{"key":"b","text":"` + strings.Repeat("x", 2000) + `"}`,
	} {
		a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push"), `{"messages":[{"key":"batch","payload":1},`+entry+`,{"key":"batch","payload":3}]}`)
		if strings.Count(a.Body, `"id":`) != 2 || strings.Count(a.Body, `"error":`) != 1 {
			t.Errorf("a batch with %s = %d %s, want two IDs and an error", name, a.Status, a.Body)
		}
	}

	lines := "one\n" + strings.Repeat("x", 2000) + "\nGr\xfc\xdfe\nfour\n"
	_, output, code := testkit.RunCommand(t, lines, "push", "lines", "--addr", n.Admin[0])
	if code != 1 || !strings.Contains(output, "line 2: ") || !strings.Contains(output, "line 3: not UTF-8") {
		t.Errorf("gopush push ended with %d and printed %s, want 1 and lines 2 and 3", code, output)
	}
	if got := storedPayloads(n, "lines"); got != `"one" "four"` {
		t.Errorf("pushed the lines %s, want the first and the last", got)
	}

	p := testkit.Dial(t, n.Admin[0])
	p.Send(testkit.EncodeCommand("PUBLISH", "k", "1") + testkit.EncodeCommand("PUBLISH", "", "2") + testkit.EncodeCommand("PUBLISH", long, "2") + testkit.EncodeCommand("PUBLISH", "k") + testkit.EncodeCommand("XADD", "", "*", "a", "b") + testkit.EncodeCommand("PUBLISH", "k", "3"))
	for i, want := range []string{":0", "-ERR ", "-ERR ", "-ERR ", "-ERR ", ":0"} {
		if got, err := p.Reader.ReadString('\n'); err != nil || !strings.HasPrefix(got, want) {
			t.Errorf("command %d of a pipeline was answered %q, %v, want %q", i, got, err, want)
		}
	}
}
