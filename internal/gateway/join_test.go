package gateway

import "testing"

func TestOnlyAnOptionalResumeSkipsMessages(t *testing.T) {
	t.Parallel()
	for _, isOptional := range []bool{false, true} {
		j := Join{IsResumeOptional: isOptional, After: 4, From: 8}
		if got := j.HasSkipped(); got != isOptional {
			t.Errorf("with IsResumeOptional = %t, HasSkipped() = %t", isOptional, got)
		}
	}
}
