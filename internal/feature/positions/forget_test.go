package positions

import (
	"context"
	"testing"

	"gopush/internal/message"
)

// WaitsForReplicas implements store.Replicated.
func (*fixture) WaitsForReplicas() bool { return true }

// AwaitReplicas implements store.Replicated.
func (f *fixture) AwaitReplicas(context.Context, string) error {
	if f.failsWrites.Load() {
		return message.ErrUnavailable
	}
	return nil
}

// Positions can be absent because of a deletion that no replica has confirmed.
func TestForgettingNothingNeedsTheReplicas(t *testing.T) {
	f := newFixture(t)
	f.failsWrites.Store(true)
	for _, user := range []string{"ann", ""} {
		if _, err := f.service.Forget(t.Context(), "k", user); err == nil {
			t.Errorf("Forget of the user %q succeeded although the store confirms no writes", user)
		}
	}
}
