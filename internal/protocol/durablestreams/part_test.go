package durablestreams

import (
	"testing"
	"time"

	"gopush/internal/feature/streams"
	"gopush/internal/message"
)

func TestPartIsOneLineAndTellsOfFurtherData(t *testing.T) {
	t.Parallel()
	page := &streams.Page{ContentType: "application/json", Tail: 8, Next: 4, Chunks: []streams.Chunk{{Payload: []byte("[1,\r\n2]")}}}
	want := `{"key":"k","from":"` + formatOffset(0) + `","to":"` + formatOffset(4) + `","more":true,"values":[1,2]}`
	if got := AppendPart(nil, "k", 0, page); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPartOfAnOrdinaryMessageHasOnlyItsKey(t *testing.T) {
	t.Parallel()
	if got := AppendPartOf(nil, "k", &message.Message{ID: 4, Payload: []byte("1")}); string(got) != `{"key":"k"}` {
		t.Errorf("got %s, want only the key", got)
	}
}

func TestIdleReaderRenewsTheTTLInTime(t *testing.T) {
	t.Parallel()
	now := time.Now()
	if got := RecheckInterval(&streams.State{HasTTL: true, TTL: 10 * time.Second, Written: now}, now); got != 5*time.Second {
		t.Errorf("RecheckInterval() = %v, want half of the TTL of 10s", got)
	}
}

func TestIdleReaderChecksWhenTheStreamExpires(t *testing.T) {
	t.Parallel()
	now := time.Now()
	if got := RecheckInterval(&streams.State{ExpiresAt: now.Add(3 * time.Second)}, now); got != 3*time.Second {
		t.Errorf("RecheckInterval() = %v, want the 3s until the expiry", got)
	}
}
