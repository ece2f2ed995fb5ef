package provider

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowRenewalDelaysNobodyWhileTheTokenIsValid(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		requests := 0
		b := newBearer(0, func(context.Context) (string, time.Duration, error) {
			requests++
			if requests == 1 {
				return "first", time.Hour, nil
			}
			time.Sleep(oauthTimeout)
			return "second", time.Hour, nil
		})
		expectAfter := func(d time.Duration, want string) {
			time.Sleep(d) // The bubble's clock is simulated.
			began := time.Now()
			if token, err := b.get(t.Context()); token != want || err != nil || time.Since(began) > 0 {
				t.Errorf("get returned %q, %v after %v, want %q at once", token, err, time.Since(began), want)
			}
		}
		expectAfter(0, "first")
		expectAfter(50*time.Minute, "first")
		expectAfter(time.Second, "first")
		expectAfter(oauthTimeout, "second")
		if requests != 2 {
			t.Errorf("%d tokens were requested, want 2", requests)
		}
	})
}
