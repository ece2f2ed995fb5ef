package streams_test

import (
	"fmt"
	"testing"
	"time"

	"gopush/internal/feature/streams"
)

func TestForksKeepTheirSourcesUntilTheyAreDeleted(t *testing.T) {
	f := newFixture(t)
	f.create("a", plainStream(), nil)
	first := f.append("a", text("1"), nil).Tail
	f.append("a", text("234"), nil)
	f.create("b", forkOf("a", streams.AtTail, 0), nil)
	f.append("a", text("x"), nil)
	f.append("b", text("5"), nil)
	f.create("c", forkOf("b", streams.AtTail, 0), nil)
	f.append("c", text("6"), nil)
	f.create("d", forkOf("c", first, 2), nil)
	if r := f.create("b", forkOf("a", streams.AtTail, 0), nil); !r.IsRepeated {
		t.Error("the same fork is not reported as repeated")
	}
	f.create("d", forkOf("c", first, 1), streams.ErrExists)
	f.create("e", forkOf("c", first, 4), streams.ErrInvalid)
	f.create("e", forkOf("c", first, -1), streams.ErrInvalid)
	f.create("e", forkOf("c", streams.AtTail, 1), streams.ErrInvalid)
	f.create("e", forkOf("c", first+1, 0), streams.ErrOffset)
	f.create("e", streams.Create{ContentType: "text/html", Fork: &streams.Fork{Source: "c"}}, streams.ErrContentType)
	f.push("k", time.Hour, nil)
	f.create("k", forkOf("a", 0, 0), streams.ErrOrdinaryKey)
	_, err := f.hub.Delete(f.ctx, "k")
	f.wantError("delete k", err, nil)

	for _, key := range []string{"a", "b"} {
		f.wantError("delete "+key, f.Delete(f.ctx, key), nil)
		f.state(key, streams.ErrDeleted)
		f.create(key, plainStream(), streams.ErrDeleted)
	}
	f.wantContent("c", "123456")
	f.wantError("delete c", f.Delete(f.ctx, "c"), nil)
	f.wantContent("d", "123")
	f.wantError("delete d", f.Delete(f.ctx, "d"), nil)
	f.wantNoKeys()
}

func TestForkOfJSONKeepsTheBytesOfValues(t *testing.T) {
	f := newFixture(t)
	f.create("a", streams.Create{ContentType: "application/json", Payload: []byte(` [9007199254740993, {"a": 1e400}, 3]`)}, nil)
	c := forkOf("a", 0, 2)
	c.Payload = []byte(`"<b>"`)
	f.create("b", c, nil)
	f.wantContent("b", `[9007199254740993,{"a": 1e400},"<b>"]`)
	f.create("c", forkOf("a", 0, 4), streams.ErrInvalid)
}

func TestSourceGoesWhenItsForkHasVanished(t *testing.T) {
	f := newFixture(t)
	f.create("a", plainStream(), nil)
	f.create("b", forkOf("a", 0, 0), nil)
	f.wantError("delete a", f.Delete(f.ctx, "a"), nil)
	check := func() {
		f.advance(time.Hour)
		_, _, err := f.check("a")
		f.wantError("check", err, nil)
	}
	check()
	f.state("a", streams.ErrDeleted)
	_, err := f.hub.Delete(f.ctx, "b")
	f.wantError("delete the key b", err, nil)
	check()
	f.wantNoKeys()
}

func TestForkReportsThatItsSourceWasRemoved(t *testing.T) {
	f := newFixture(t)
	f.create("a", plainStream(), nil)
	f.append("a", text("1"), nil)
	f.create("b", forkOf("a", streams.AtTail, 0), nil)
	_, err := f.hub.Delete(f.ctx, "a")
	f.wantError("delete the key a", err, nil)
	_, err = f.Read(f.ctx, "b", 0, 1000)
	f.wantError("read", err, streams.ErrOffset)
}

func TestForkKeepsItsOwnExpiry(t *testing.T) {
	f := newFixture(t)
	f.create("a", plainStream(), nil)
	c := forkOf("a", 0, 0)
	c.ExpiresAt = f.now().Add(time.Hour).Truncate(time.Second)
	if got := f.create("b", c, nil).ExpiresAt; !got.Equal(c.ExpiresAt) {
		t.Errorf("the fork expires at %v, want %v", got, c.ExpiresAt)
	}
}

func TestForkInheritsFromAtMost64Streams(t *testing.T) {
	f := newFixture(t)
	f.create("0", plainStream(), nil)
	for i := range 64 {
		f.create(fmt.Sprint(i+1), forkOf(fmt.Sprint(i), 0, 0), nil)
	}
	f.create("65", forkOf("64", 0, 0), streams.ErrForks)
}

func TestVanishedForkFreesItsPlaceAlthoughItsKeyIsUsedAgain(t *testing.T) {
	f := newFixture(t)
	f.limits.MaxForks = 1
	f.create("a", plainStream(), nil)
	f.create("b", forkOf("a", 0, 0), nil)
	f.advance(10 * time.Minute)
	f.create("c", forkOf("a", 0, 0), streams.ErrForks)

	_, err := f.hub.Delete(f.ctx, "b")
	f.wantError("delete the key b", err, nil)
	f.create("b", plainStream(), nil)
	f.create("c", forkOf("a", 0, 0), nil)
}

func TestDeletedStreamKeepsItsKeyFromAFork(t *testing.T) {
	f := newFixture(t)
	f.create("a", plainStream(), nil)
	f.create("b", forkOf("a", 0, 0), nil)
	f.wantError("delete a", f.Delete(f.ctx, "a"), nil)
	f.create("a", forkOf("missing", 0, 0), streams.ErrDeleted)
}
