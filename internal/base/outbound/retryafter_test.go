package outbound_test

import (
	"net/http"
	"testing"
	"time"

	"gopush/internal/base/outbound"
)

func TestRetryAfterIsLimited(t *testing.T) {
	t.Parallel()
	const limit = 24 * time.Hour
	for value, want := range map[string]time.Duration{
		"": 0, "-1": 0, "soon": 0, "120": 2 * time.Minute, "99999999999999999999": limit,
		"Mon, 01 Jan 2001 00:00:00 GMT": 0, "Fri, 01 Jan 2999 00:00:00 GMT": limit,
	} {
		if got := outbound.RetryAfter(http.Header{"Retry-After": {value}}, limit); got != want {
			t.Errorf("Retry-After %q means %v, want %v", value, got, want)
		}
	}
}

func FuzzRetryAfter(f *testing.F) {
	for _, value := range []string{"", "1", "-1", "4294967296", "Sun, 06 Nov 1994 08:49:37 GMT", "Fri, 31 Dec 9999 23:59:59 GMT"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if wait := outbound.RetryAfter(http.Header{"Retry-After": {value}}, time.Hour); wait < 0 || wait > time.Hour {
			t.Errorf("Retry-After %q means %v", value, wait)
		}
	})
}
