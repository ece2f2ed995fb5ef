package gateway

import (
	"context"
	"strings"
	"testing"

	"gopush/internal/channel"
)

// countedReads counts the pages that the gateway reads from the store.
type countedReads struct {
	Keys
	pages int
}

func (k *countedReads) Resume(ctx context.Context, key string, id int64, first bool) (channel.Page, error) {
	k.pages++
	return k.Keys.Resume(ctx, key, id, first)
}

func TestResumeReadsALocalStoreAtMostOnce(t *testing.T) {
	t.Parallel()
	for missed, want := range []int{0, 1, 1} {
		f := newRedisLoop(t)
		keys := &countedReads{Keys: f.g.cfg.Keys}
		f.g.cfg.Keys = keys

		var j Join
		j.Resume, j.Check, j.After = true, true, f.pushForReceipt()
		for range missed {
			f.pushForReceipt()
		}
		f.joinNow(f.dialWith(plainProtocol{}), j)
		f.turn()
		f.runJobs()
		if keys.pages != want {
			t.Errorf("a client that has missed %d messages needed %d reads, want %d", missed, keys.pages, want)
		}
	}
}

// A client that needs no read must still get a message that is stored right after its request.
func TestResumeWithoutAReadGetsTheNextMessage(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	var output strings.Builder
	f.engine.onWrite = func(_ int32, b []byte) { output.Write(b) }

	var j Join
	j.Resume, j.Check, j.After = true, true, f.pushForReceipt()
	f.joinNow(f.dialWith(plainProtocol{}), j)
	f.pushForReceipt()
	f.runJobs()
	if n := strings.Count(output.String(), "hi\n"); n != 1 {
		t.Errorf("the client got %q, want one message", output.String())
	}
}
