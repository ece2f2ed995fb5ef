package provider_test

import (
	"testing"

	"gopush/internal/feature/notify/provider"
	"gopush/internal/testkit/phonemock"
)

func TestWrongServiceLosesNeitherTokenNorNotification(t *testing.T) {
	forEachService(t, func(t *testing.T, f *fixture) {
		for other := range services {
			if other == f.app.Name {
				continue
			}
			if f.token = phonemock.Token(other, "phone"); f.app.Service == "fcm" {
				f.Fail(f.token, 400, "INVALID_ARGUMENT")
			} else {
				f.Unregister(f.token)
			}
			if a := f.send(t, notification("text", "")); a.Outcome != provider.Failed || !a.IsMismatch {
				t.Errorf("the answer for a token of %s is %+v, want a mismatch", other, a)
			}
		}
	})
}
