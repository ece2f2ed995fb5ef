package streams_test

import (
	"testing"

	"gopush/internal/feature/streams"
)

func TestErasedSourceDoesNotWaitForAVanishedFork(t *testing.T) {
	f := newFixture(t)
	f.create("a", plainStream(), nil)
	f.create("b", forkOf("a", 0, 0), nil)
	f.wantError("delete a", f.Delete(f.ctx, "a"), nil)
	forget := func(isErased bool) {
		f.wantError("forget", f.ForgetErasedForks(f.ctx, "a", func(string) bool { return isErased }), nil)
	}
	forget(true)
	_, err := f.hub.Delete(f.ctx, "b")
	f.wantError("delete the key b", err, nil)
	forget(false)
	f.state("a", streams.ErrDeleted)
	forget(true)
	f.wantNoKeys()
}
