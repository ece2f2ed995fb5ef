package wake

import (
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
)

func FuzzDecodeDeadlines(f *testing.F) {
	f.Add(encodeDeadlines(2, []message.Deadline{
		{Key: "a", ID: 4, Delay: time.Second}, {Key: strings.Repeat("k", message.MaxKeyBytes), ID: 1 << 60, Delay: message.MaxWakeAfter},
	}))
	f.Fuzz(func(t *testing.T, value []byte) {
		misses, deadlines, err := decodeDeadlines(value)
		if err != nil || len(deadlines) == 0 {
			return
		}
		missesAgain, again, err := decodeDeadlines(encodeDeadlines(misses, deadlines))
		if err != nil || missesAgain != misses || !slices.Equal(again, deadlines) {
			t.Errorf("%v is decoded as %v, %v", deadlines, again, err)
		}
	})
}
