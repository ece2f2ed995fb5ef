package measure

import (
	"encoding/json"
	"testing"
	"unicode/utf8"
)

func TestPayloadsAreJSONOfTheRequestedSizeWithAStamp(t *testing.T) {
	t.Parallel()
	for _, c := range []Content{Plain, English, Chinese} {
		for _, size := range []int{c.MinSize(), 2000, 16_000} {
			p := c.newPayload(size)
			stamp(p, 7, 8, 9)
			if len(p) != size || !json.Valid(p) || !utf8.Valid(p) {
				t.Errorf("%s: got %d bytes, want %d bytes of valid JSON: %s", c, len(p), size, p)
			}

			got, err := parsePayload(p)
			if want := (receivedMessage{key: 7, seq: 8, sent: 9}); got != want || err != nil {
				t.Errorf("%s, %d bytes: parsed %+v, %v, want %+v", c, size, got, err, want)
			}
			if _, err := parsePayload(p[:size-1]); err == nil {
				t.Errorf("%s, %d bytes: a truncated payload was accepted", c, size)
			}
		}
	}
}
