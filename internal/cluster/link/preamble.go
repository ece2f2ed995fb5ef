package link

import (
	"strconv"
	"time"

	"gopush/internal/message"
)

// Few pushes have a sender, tags, a wake_after or a priority. So these fields are sent in commands
// of their own, the preamble, directly before the PUSH:
//
//	[META DATA] [WAKE NANOSECONDS] [PRIORITY NUMBER] PUSH KEY PAYLOAD …
//
// In the other direction, a frame "meta" precedes a message in the same way.

// addPreamble queues the commands that must precede the PUSH for p. The caller must hold mu.
func (q *queue) addPreamble(p *message.Push) {
	if p.Meta != nil {
		q.addMeta(commandFrame, p.Meta)
	}
	if p.WakeAfter != 0 { // The negative value message.NoWake is sent as 0.
		q.addWords(commandFrame, "WAKE", strconv.FormatInt(max(int64(p.WakeAfter), 0), 10))
	}
	if p.Priority != message.Normal {
		q.addWords(commandFrame, "PRIORITY", strconv.Itoa(int(p.Priority)))
	}
}

// addMeta queues the frame for meta. The caller must hold mu.
func (q *queue) addMeta(kind byte, meta *message.Meta) {
	name := "META"
	if kind == pushFrame {
		name = "meta"
	}
	q.addWords(kind, name, string(meta.Encode(nil)))
}

// pushPreamble holds the fields that have been received for the next push.
type pushPreamble struct {
	meta      nextMeta
	wakeAfter time.Duration
	priority  message.Priority
}

// moveTo sets the fields in p, and forgets them.
func (pre *pushPreamble) moveTo(p *message.Push) {
	p.Meta = pre.meta.take()
	p.WakeAfter = pre.wakeAfter
	p.Priority = pre.priority
	*pre = pushPreamble{}
}

// setWakeAfter parses the arguments of WAKE.
func (pre *pushPreamble) setWakeAfter(args [][]byte) error {
	if len(args) != 1 {
		return malformedError("WAKE of %d words", len(args))
	}
	n, ok := parseNumber(args[0])
	switch {
	case !ok:
		return malformedError("WAKE")
	case n > 0:
		pre.wakeAfter = time.Duration(n)
	default:
		pre.wakeAfter = message.NoWake
	}
	return nil
}

// setPriority parses the arguments of PRIORITY.
func (pre *pushPreamble) setPriority(args [][]byte) error {
	if len(args) != 1 {
		return malformedError("PRIORITY of %d words", len(args))
	}
	n, ok := parseNumber(args[0])
	if !ok || n < int64(message.Low) || n > int64(message.High) {
		return malformedError("PRIORITY")
	}
	pre.priority = message.Priority(n)
	return nil
}

// nextMeta holds the Meta that has been received for the next push or message.
type nextMeta struct{ meta *message.Meta }

// set parses the arguments of a meta frame.
func (n *nextMeta) set(args [][]byte) (err error) {
	if len(args) != 1 {
		return malformedError("meta of %d words", len(args))
	}
	if n.meta, err = message.DecodeMeta(args[0]); err != nil {
		return malformedError("%v", err)
	}
	return nil
}

// take returns the received Meta, or nil, and forgets it.
func (n *nextMeta) take() *message.Meta {
	meta := n.meta
	n.meta = nil
	return meta
}
