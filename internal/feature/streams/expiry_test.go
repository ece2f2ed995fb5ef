package streams_test

import (
	"testing"
	"time"

	"gopush/internal/feature/streams"
	"gopush/internal/message"
)

func TestReadsAndWritesRenewTheTTL(t *testing.T) {
	f := newFixture(t)
	c := plainStream()
	c.TTL, c.HasTTL = time.Hour, true
	f.create("s", c, nil)
	for range 2 {
		f.advance(59 * time.Minute)
		f.append("s", text("a"), nil)
		f.advance(59 * time.Minute)
		f.content("s")
		f.advance(59 * time.Minute)
		f.content("s")
	}
	f.advance(59 * time.Minute)
	if _, next, err := f.check("s"); err != nil || !next.After(f.now()) {
		t.Fatalf("Check = %v, %v, want a later time", next, err)
	}
	f.state("s", nil) // This does not renew the TTL.
	f.advance(10 * time.Minute)
	f.state("s", streams.ErrNotFound)
	f.append("s", text("x"), streams.ErrNotFound)
	if r := f.create("s", plainStream(), nil); r.IsRepeated {
		t.Error("the expired stream is not replaced")
	}
	f.wantContent("s", "")
}

func TestSilentWriterAbandonsItsStreamWhichThenExpires(t *testing.T) {
	f := newFixture(t)
	f.limits.Lifetime = 24 * time.Hour
	c := plainStream()
	c.WriterTimeout = time.Hour
	f.create("s", c, nil)
	f.advance(50 * time.Minute)
	written := f.append("s", text("a"), nil).Written
	check := func(ending streams.Ending, after time.Duration) {
		t.Helper()
		if st, next, err := f.check("s"); err != nil || st.Ending != ending || !next.Equal(written.Add(after)) {
			t.Fatalf("Check = %v, %v, %v, want %v until %v after %v", st.Ending, next, err, ending, after, written)
		}
	}
	f.advance(50 * time.Minute)
	check(streams.Open, time.Hour)
	f.advance(10 * time.Minute)
	check(streams.Abandoned, 24*time.Hour)
	f.append("s", text("x"), streams.ErrClosed)
	f.wantContent("s", "a")
	f.advance(23 * time.Hour)
	_, _, err := f.check("s")
	f.wantError("check", err, streams.ErrNotFound)
	f.wantNoKeys()
}

func TestFullStoreStillLosesItsExpiredStreams(t *testing.T) {
	f := newFixture(t)
	f.limits.Lifetime = 24 * time.Hour
	c := plainStream()
	c.WriterTimeout = time.Hour
	f.create("s", c, nil)
	f.store.isFull.Store(true)
	f.advance(time.Hour)
	_, _, err := f.check("s")
	f.wantError("check of the abandoned stream", err, message.ErrUnavailable)
	f.state("s", nil)
	f.advance(23 * time.Hour)
	_, _, err = f.check("s")
	f.wantError("check of the expired stream", err, streams.ErrNotFound)
	f.wantNoKeys()
}
