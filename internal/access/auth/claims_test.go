package auth

import (
	"errors"
	"testing"
	"time"
)

func TestIssueTimeIsReadInAnyUnitAndNotFarAhead(t *testing.T) {
	t.Parallel()
	const now, refused = 1_800_000_000, -1
	for text, want := range map[string]issueDate{
		`1800000000`: now, `1800000000.9`: now, `"1800000000"`: now, `1.8e9`: now, `"2027-01-15T08:00:00Z"`: now,
		`1800000000999`: now, `"1800000000999"`: now, `1800000000500000`: now, `1800000000500000000`: now,
		`1800000060`: now + 60, `1800000061`: refused, `1800000061000`: refused, `1831536000`: refused, `1e300`: refused, `"Inf"`: refused,
		`-5`: 0, `"NaN"`: 0, `null`: 0, `[1]`: 0, `true`: 0,
	} {
		c, err := parseClaims([]byte(`{"sub":"42","iat":`+text+`}`), "")
		if err != nil {
			t.Fatalf("iat %s: %v", text, err)
		}
		got := c.IssuedAt
		if errors.Is(c.checkStart(time.Unix(now, 0)), ErrTooEarly) {
			got = refused
		}
		if got != want {
			t.Errorf("iat %s is read as %d, want %d", text, got, want)
		}
	}
}
