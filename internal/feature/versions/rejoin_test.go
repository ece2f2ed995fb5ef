package versions_test

import (
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

func TestDeletionReachesTheDuplicateThatAnOldNodeHasLeft(t *testing.T) {
	t.Parallel()
	for _, hasOldNode := range []bool{false, true} {
		for version := range 3 {
			f, _ := newInterruptedFixture(t)
			meta := &message.Meta{Name: "a"}
			other := f.push(&message.Meta{Name: "b"})
			ids := []int64{f.push(meta), f.push(meta)}

			// This is how gopush 0.5.0 stores a version.
			m := message.Message{Key: f.key, ID: ids[1] + message.IDStep, Prev: ids[1], Expires: time.Now().Add(time.Hour), Meta: meta}
			f.must(f.store.PutItems(t.Context(), f.AppendItems(nil, &m)))
			f.must(f.store.Append(t.Context(), []store.Entry{{Message: m}})[0])
			ids = append(ids, m.ID)

			f.nodes.hasOldNode.Store(hasOldNode)
			_, err := f.Delete(t.Context(), f.key, ids[version])
			f.must(err)
			if got := f.stored(); len(got) != 1 || got[0].ID != other {
				t.Errorf("deleting version %d (old node: %t) leaves %v, want only the other message", version, hasOldNode, got)
			}
		}
	}
}
