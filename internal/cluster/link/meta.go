package link

import "gopush/internal/message"

// Few messages have a sender or tags. So these are sent in a frame of their own, directly before
// the frame of the push or message. A node without featureUsers gets only the second frame.

// addMeta queues the frame for meta. The caller must hold mu.
func (q *queue) addMeta(kind byte, meta *message.Meta) {
	name := "META"
	if kind == pushFrame {
		name = "meta"
	}
	q.addWords(kind, name, string(meta.Encode(nil)))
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
