package gateway

import (
	"testing"

	"gopush/internal/message"
)

func TestOnlyOpenPublicConnectionsCountAsPublicClients(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.g.loops = loopSet{f.loop}
	f.dialWith(plainProtocol{})
	f.ln.kind = Public
	f.dialWith(plainProtocol{})
	f.dial()
	if got, err := f.g.NumPublicClients(t.Context()); got != 1 || err != nil {
		t.Errorf("NumPublicClients = %d, %v, want 1", got, err)
	}
}

func TestLatencyIsAlsoSampledForAClockThatIsBehind(t *testing.T) {
	t.Parallel()
	const last = 10 * latencySampleInterval
	for id, want := range map[int64]bool{last - 1: false, last - latencySampleInterval: true} {
		sampler := latencySampler{last: last}
		sampler.choose(&message.Message{ID: id})
		if got := sampler.pending == id; got != want {
			t.Errorf("after the message %d, the message %d is chosen: %t, want %t", last, id, got, want)
		}
	}
}
