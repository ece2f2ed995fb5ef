package users

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"
)

func TestEncodedStatusesDecodeToTheSameValue(t *testing.T) {
	t.Parallel()
	for _, want := range []Statuses{
		{Users: []Status{}},
		{Users: []Status{{"a\"\\\n\x00<ü\u2028", true, new(time.UnixMilli(1_800_000_000_120).UTC()), false}, {User: "b"}}},
		{Users: []Status{{User: "a"}}, Gaps: Gaps{[]string{"n2"}, "no store"}},
	} {
		var got Statuses
		if err := json.Unmarshal(want.encode(), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v is encoded as %s, error %v", want, want.encode(), err)
		}
	}
}
