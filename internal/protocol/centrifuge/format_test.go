package centrifuge

import (
	"strings"
	"testing"
)

// Streams of earlier releases may have values that encoding/json cannot embed.
func TestPartsOfAnyDepthAreSentInEveryJSONFormat(t *testing.T) {
	t.Parallel()
	for _, f := range []format{frameJSON, lineJSON, eventJSON} {
		ordinary := string(f.appendReply(nil, &reply{Push: &push{Message: &messagePush{[]byte(`{"stream":[7]}`)}}}))
		for _, depth := range []int{1, 10_000} {
			part := strings.Repeat("[", depth) + "7" + strings.Repeat("]", depth)
			got := string(f.appendPart(nil, func(dst []byte) []byte { return append(dst, part...) }))
			if want := strings.Replace(ordinary, "[7]", part, 1); got != want {
				t.Errorf("format %d, depth %d: got %.100q, want %.100q", f, depth, got, want)
			}
		}
	}
}

func TestReplyThatCannotBeEncodedBecomesAnError(t *testing.T) {
	t.Parallel()
	got := string(frameJSON.appendAnswer(nil, 7, &reply{RPC: &rpcResult{[]byte("{")}}, nil))
	if want := `{"id":7,"error":{"code":100,`; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %s…", got, want)
	}
}
