package hooks

import (
	"encoding/json"
	"testing"
	"time"
)

func TestExpireAtAcceptsTheFormsOfOtherTimes(t *testing.T) {
	at := time.Unix(1896073200, 0)
	for value, want := range map[string]time.Time{
		`1896073200.5`: at, `"1896073200"`: at, `"2030-01-31T09:00:00\u002B02:00"`: at, `null`: {}, `0`: {},
	} {
		var r result
		if err := json.Unmarshal([]byte(`{"expire_at":`+value+`}`), &r); err != nil || !r.expires().Equal(want) {
			t.Errorf("expire_at %s is read as %v (%v), want %v", value, r.expires(), err, want)
		}
	}
	if json.Unmarshal([]byte(`{"expire_at":"2030-01-31T09:00:00"}`), new(result)) == nil {
		t.Error("a time without an offset is accepted")
	}
}
