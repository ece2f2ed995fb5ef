package gateway

import (
	"bytes"

	"gopush/internal/message"
)

// A client with deltas applies each patch to the message that it got last. So the gateway notes
// which message it has last queued for each such subscription (viewer.base), and sends a patch only
// if the patch was made against that very message. In all other cases, such as after a dropped
// message, the client gets the whole message. The rule does not depend on IDs, on the store or on
// the key's owner.

// DeltaEncoding is an Encoding whose messages may be patches. Its method Append encodes a whole
// message. It must not be Prefixed, and its protocol must not be Excluding. The protocol may encode
// each message of Join.Missed as a patch against the one before it.
type DeltaEncoding interface {
	Encoding
	// AppendPatch is like Append for a client whose last message is base.
	AppendPatch(dst []byte, name string, base, m *message.Message) []byte
}

// hasDeltas reports whether the frames of the pass are patches.
func (pass *fanoutPass) hasDeltas() bool { return pass.derived != nil && pass.derived.hasDeltas }

// baseOf returns the message against which the ith patch of the pass is made. It may be nil.
func (pass *fanoutPass) baseOf(i int) *message.Message {
	if i > 0 {
		return pass.current[i-1]
	}
	return pass.derived.base
}

// Usable returns the frames from which c can use the ith message of the pass. These are the
// pass's own frames f, unless they are patches and c lacks the base.
func (vs *views) Usable(l *loop, c *conn, s *subscription, pass *fanoutPass, f *frames, i int) *frames {
	if !pass.hasDeltas() || vs.Of(c, s).base == pass.baseOf(i) {
		return f
	}
	return l.fanout.Frames(l, pass.derived.source, f.variant, l.subs.Set(s.ref).channel)
}

// SetBase records that m is the last message that was queued for the subscription of c in the
// subscriber set with index ref. With nil, the next message is sent whole.
func (vs *views) SetBase(c *conn, ref uint32, m *message.Message) {
	if !c.hadViews {
		return
	}
	if w := vs.viewers[subscriptionID{c.index, ref}]; w != nil && w.view.hasDeltas {
		w.base = m
	}
}

// SendPatches sends pass.current[first:] to c. The frames f are the patches of the pass.
func (vs *views) SendPatches(l *loop, c *conn, s *subscription, pass *fanoutPass, f *frames, first int) {
	w, usable := vs.Of(c, s), vs.Usable(l, c, s, pass, f, first)
	w.base = pass.current[len(pass.current)-1]
	if usable != f {
		l.sender.SendFrames(l, c, usable.frame(first), 1, usable)
		first++
	}
	if first < len(pass.current) {
		l.fanout.SendFrom(l, c, l.subs.Set(s.ref), pass, f, first)
	}
}

// ShareBase is called after messages that c got from outside a fan-out pass. A subscription must
// not keep its own copy of a message, which would hold a whole page in memory. So ShareBase
// replaces the base of s by the view's, if they have the same content, and otherwise forgets it.
func (vs *views) ShareBase(l *loop, c *conn, s *subscription) {
	w := vs.Of(c, s)
	if w == nil || w.base == nil {
		return
	}
	v, own := w.view, w.base
	if !v.isLive && (v.last == nil || own.ID > v.last.ID) {
		v.last = &message.Message{ID: own.ID, Form: own.Form, Payload: bytes.Clone(own.Payload)}
		vs.charge(l, v)
	}
	w.base = v.last
	if own.Form != v.last.Form || !bytes.Equal(own.Payload, v.last.Payload) {
		w.base = nil
	}
}
