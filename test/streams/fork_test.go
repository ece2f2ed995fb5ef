package streams

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestEarlySubscriberOfAForkGetsAGap(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	source := create(t, n, "source")
	source.append(`"inherited"`)
	early := testkit.OpenStream(t, n.Public[0], "/v1/sub/fork")
	stream{t, n, "fork"}.awaitSubscribers(1)
	create(t, n, "fork", "Stream-Forked-From", source.path()).append(`"own"`)
	for early.Lines.Scan() {
		if line := early.Lines.Text(); strings.Contains(line, `"own"`) {
			t.Fatalf("got %s, want the end of the response", line)
		}
	}
	again := testkit.OpenStream(t, n.Public[0], "/v1/sub/fork?after="+early.Header.Get("Gopush-Position"))
	if line := again.Line(); !strings.Contains(line, `"gap":true`) {
		t.Errorf("got %s, want a gap notice", line)
	}
}
