package message_test

import (
	"strconv"
	"testing"

	"gopush/internal/message"
)

// From 2027-01-31 on, JavaScript prints some message IDs rounded to a final 0, such as
// 18014398509481992 as 18014398509481990.
func TestParseIDRoundedByJavaScript(t *testing.T) {
	t.Parallel()
	for _, first := range []int64{17979642194297236, 1<<54 - 400, 1 << 54, 1<<55 - 400} {
		for id := first; id < first+400; id += message.IDStep {
			text := strconv.FormatFloat(float64(id), 'f', -1, 64)
			if got, err := message.ParseWholeID(text); got != id || err != nil {
				t.Errorf("ParseWholeID(%q) = %d, %v, want %d", text, got, err, id)
			}
		}
	}
}
