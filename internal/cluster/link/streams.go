package link

import (
	"slices"

	"gopush/internal/message"
)

// A request for a stream is a push with a Meta, so it needs no command of its own. Its receipt has
// the answer in place of the message ID.

const answerPrefix = "="

// parseIDOrAnswer parses the first word of a successful receipt, and reports whether it is valid.
func parseIDOrAnswer(r *message.Receipt, word []byte) (ok bool) {
	if len(word) > 0 && word[0] == answerPrefix[0] {
		r.Answer = string(word[1:])
		return true
	}
	r.ID, ok = parseNumber(word)
	return ok
}

// checkStream returns an error if p is a request for a stream, which the peer would take for an
// ordinary push.
func (d *dialledConn) checkStream(p *message.Push) error {
	if p.Meta.StreamKind() == message.NoStream {
		return nil
	}
	if h, _ := d.link.Hello(); !h.supports(featureStreams) {
		return wrapError(message.ErrOldNodes, "%v; upgrade %s", message.ErrOldNodes, d.link.name)
	}
	return nil
}

// PeersWithoutStreams returns the sorted names of the nodes whose version does not know streams. It
// includes nodes that own no keys but are still linked to this one, such as a draining node.
func (ls *Links) PeersWithoutStreams() []string { return ls.peersWithout(featureStreams) }

func (ls *Links) peersWithout(feature string) (names []string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for a := range ls.accepted {
		if !a.peer.supports(feature) {
			names = append(names, a.peer.Name)
		}
	}
	for name, l := range ls.peers {
		if h, isKnown := l.Hello(); isKnown && !h.supports(feature) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
