package gateway

import (
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store/memory"
)

// More clients subscribe at once than one turn serves, and the loop then gets no processor for
// longer than first_packet_timeout. Their requests arrived in time, so all must be served.
func TestStalledLoopCausesNoTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const n = 5 * maxEffortPerTurn / effortPerName
		hub, err := channel.Open(t.Context(), channel.Config{Store: memory.New(memory.Config{}), Node: "n"})
		if err != nil {
			t.Fatal(err)
		}
		g, v := newNullGateway(t, hub)
		subscribed, l := v.expect(n), g.loops[0]
		l.do(func(l *loop) {
			for i := range n {
				l.input(l.add(g.listeners[0], int32(i)), subCommand("k"))
			}
		})
		time.Sleep(2 * testLimits().FirstPacketTimeout)
		for l.turn() {
			continue
		}
		select {
		case <-subscribed:
		default:
			t.Errorf("of %d clients %d were subscribed", n, v.writes)
		}
	})
}
