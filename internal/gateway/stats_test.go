package gateway

import "testing"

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
