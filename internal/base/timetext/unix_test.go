package timetext_test

import (
	"encoding/json"
	"testing"

	"gopush/internal/base/timetext"
)

func TestExpiryInASmallerUnitIsConverted(t *testing.T) {
	t.Parallel()
	const never = 253402300799
	for value, want := range map[string]timetext.Unix{
		`0`:                   0,
		`1800003600`:          1800003600,
		`1800003600999`:       1800003600,
		`"1800003600000"`:     1800003600,
		`1800003600500000000`: 1800003600,
		`9999999999999`:       never,
		`9223372036854775807`: never,
	} {
		var got timetext.Unix
		if err := json.Unmarshal([]byte(value), &got); err != nil || got != want {
			t.Errorf("%s is read as %d, %v; want %d", value, got, err, want)
		}
	}
}
