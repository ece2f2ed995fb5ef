package records

import "testing"

// Each of these values was the last of its list in a release, so its index covers the earlier ones.
func TestReleasedValuesKeepTheirIndexes(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		values []string
		index  uint8
		want   string
	}{
		{protocols, 7, "pusher"},
		{protocols, 8, "live"},
		{reasons, 51, "max_connections_per_user"},
		{reasons, 52, "missed_message"},
	} {
		if got := valueAt(test.values, test.index); got != test.want {
			t.Errorf("the index %d stands for %q, want %q", test.index, got, test.want)
		}
	}
}
