package streams_test

import (
	"testing"

	"gopush/internal/feature/streams"
	"gopush/internal/message"
)

func TestKeysOfStreamsWithoutForksCanAlwaysBeDeleted(t *testing.T) {
	for obstacle, apply := range map[error]func(*fixture){
		message.ErrUnavailable: func(f *fixture) {
			f.store.isFull.Store(true)
			f.ignoresNotes = true
		},
		message.ErrOldNodes: func(f *fixture) { f.old = []string{"n2"} },
	} {
		f := newFixture(t)
		f.create("source", plainStream(), nil)
		f.append("source", text("a"), nil)
		f.create("fork", forkOf("source", streams.AtTail, 0), nil)
		apply(f)
		_, err := f.DeleteMessages(f.ctx, f.hub, "source")
		f.wantError("delete the source", err, obstacle)
		f.wantContent("fork", "a")
		if n, err := f.DeleteKeys(f.ctx, f.hub, []string{"fork", "unknown"}); n != 1 || err != nil {
			t.Errorf("DeleteKeys = %d, %v, want 1", n, err)
		}
		f.state("fork", streams.ErrNotFound)
		f.wantError("delete the source without its fork", f.Delete(f.ctx, "source"), nil)
		f.wantNoKeys()
	}
}
