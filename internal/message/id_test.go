package message_test

import (
	"testing"

	"gopush/internal/message"
)

// ParseID and ParseWholeID accept both forms of an ID. A short number means milliseconds to ParseID
// and a whole ID to ParseWholeID.
func TestIDsAreReadInBothForms(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		in               string
		id, subscriberID int64 // results of ParseID and ParseWholeID; -1 means an error
	}{
		{"1797964219429-7236", 17979642194297236, 17979642194297236},
		{"17979642194297236", 17979642194297236, 17979642194297236},
		{"0", 0, 0},
		{"0-0", 0, 0},
		{"1797964219429", 17979642194290000, 1797964219429},
		{"999999999999999", -1, 999999999999999},
		{"5000000000000000", 5000000000000000, 5000000000000000},
		{"1797964219", -1, 1797964219},
		{"1797964219-0", 17979642190000, 17979642190000},
		{"1797964219429723", -1, 1797964219429723},
		{"1797964219429723600", -1, 1797964219429723600},
		{"9223372036854775807", 1<<63 - 1, 1<<63 - 1},
		{"922337203685477-5807", 1<<63 - 1, 1<<63 - 1},
		{"922337203685477-5808", -1, -1},
		{"9223372036854775808", -1, -1},
		{"1-10000", -1, -1},
		{"", -1, -1},
		{"-", -1, -1},
		{"1-", -1, -1},
		{"-1", -1, -1},
		{"+1", -1, -1},
		{" 1", -1, -1},
		{"1-2-3", -1, -1},
		{"１", -1, -1},
	} {
		for name, parse := range map[string]struct {
			read func(string) (int64, error)
			want int64
		}{"ParseID": {message.ParseID, tt.id}, "ParseWholeID": {message.ParseWholeID, tt.subscriberID}} {
			got, err := parse.read(tt.in)
			if (err != nil) != (parse.want < 0) || err == nil && got != parse.want {
				t.Errorf("%s(%q) = %d, %v, want %d", name, tt.in, got, err, parse.want)
			}
		}
	}
}
