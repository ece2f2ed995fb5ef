package logqueue

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// output blocks until its channel is closed.
type output struct {
	resumed chan struct{}
	err     error
	text    strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	<-o.resumed
	if o.err != nil {
		return 0, o.err
	}
	return o.text.Write(p)
}

func newQueue() (*Queue, *output) {
	out := &output{resumed: make(chan struct{})}
	return New(out, func(w io.Writer) slog.Handler { return slog.NewTextHandler(w, nil) }), out
}

func TestStalledOutputCostsOnlyOrdinaryLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lines, audits = 1000, 100
		q, out := newQueue()
		log, began := q.Logger().With("padding", strings.Repeat("x", 5000)).WithGroup("g"), time.Now()
		for i := range lines {
			log.Info("ordinary", "n", i)
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("ordinary lines waited for %v", waited)
		}
		for range audits {
			log.InfoContext(Important(), "audit")
		}
		if waited := time.Since(began); waited != importantWait {
			t.Errorf("the important lines waited for %v in all, want %v", waited, importantWait)
		}

		close(out.resumed)
		synctest.Wait()
		text, dropped := out.text.String(), int(q.Dropped.Load())
		kept := strings.Count(text, "msg=ordinary")
		if dropped == 0 || kept+dropped != lines || !strings.HasSuffix(text, fmt.Sprintf(" lines=%d\n", dropped)) {
			t.Errorf("of %d lines, %d were kept and %d dropped, and the log ends with %q", lines, kept, dropped, text[len(text)-50:])
		}
		if got := strings.Count(text, "msg=audit"); got != audits {
			t.Errorf("%d important lines were written, want %d", got, audits)
		}
		for i, line := range strings.Split(text, "\n")[:kept] {
			if !strings.HasSuffix(line, fmt.Sprint(" g.n=", i)) {
				t.Fatalf("line %d is out of order", i)
			}
		}
	})
}

func TestReserveIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newQueue()
		defer close(out.resumed)
		for range 10 {
			q.Logger().InfoContext(Important(), strings.Repeat("x", (maxBytes+reserveBytes)/4))
		}
		if got := q.Dropped.Load(); got != 6 {
			t.Errorf("%d lines were dropped, want 6", got)
		}
	})
}

func TestFlushWaitsForSlowOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newQueue()
		began := time.Now()
		time.AfterFunc(time.Second, func() { close(out.resumed) })
		q.Logger().Info("first")
		synctest.Wait()
		q.Logger().Info("last")

		q.Flush(time.Minute)
		if waited := time.Since(began); waited != time.Second || !strings.Contains(out.text.String(), "last") {
			t.Errorf("Flush returned after %v with the log %q, want both lines after 1s", waited, &out.text)
		}
	})
}

func TestFailedWritesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, out := newQueue()
		out.err = io.ErrClosedPipe
		close(out.resumed)
		for range 3 {
			q.Logger().Info("lost")
		}
		synctest.Wait()
		if got := q.Dropped.Load(); got != 3 {
			t.Errorf("%d lines were dropped, want 3", got)
		}
	})
}
