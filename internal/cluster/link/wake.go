package link

import (
	"strconv"
	"time"

	"gopush/internal/message"
)

// addWakeAfter queues the command that sets WakeAfter of the next push. The caller must hold
// queue.mu.
func (d *dialledConn) addWakeAfter(p *message.Push) {
	if p.WakeAfter != 0 && d.knowsUsers.Load() {
		d.queue.addWords(commandFrame, "WAKE", strconv.FormatInt(max(int64(p.WakeAfter), 0), 10))
	}
}

// checkWakeAfter returns an error if p asks for a deadline that the peer would not store.
func (d *dialledConn) checkWakeAfter(p *message.Push) error {
	if p.WakeAfter > 0 && !d.knowsUsers.Load() {
		return wrapError(message.ErrWakeAfter, "%v: it needs gopush 0.3.0 or later on all nodes; upgrade %s", message.ErrWakeAfter, d.link.name)
	}
	return nil
}

// handleWake handles a WAKE command.
func (a *acceptedConn) handleWake(args [][]byte) error {
	if len(args) != 1 {
		return malformedError("WAKE of %d words", len(args))
	}
	n, ok := parseNumber(args[0])
	if !ok {
		return malformedError("WAKE")
	}
	if a.nextWake = time.Duration(n); n <= 0 {
		a.nextWake = message.NoWake
	}
	return nil
}
