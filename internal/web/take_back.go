package web

import (
	"net/http"
	"slices"

	"gopush/internal/message"
)

const (
	// pushesBeforeTakeBack is the number of simple pushes in a row after which a connection returns
	// from net/http to an event loop. Moving the connection after every push would cost more than
	// it saves.
	pushesBeforeTakeBack = 8
	// pushesAfterRefusal replaces that number if the event loop gave up the connection because of
	// such a push, for example one with an Origin header. It will probably refuse the next one too.
	pushesAfterRefusal = 128

	maxSimplePushBytes = 16 << 10
)

// returnToLoop is called when net/http has answered a push. The client libraries send all kinds of
// requests on the same connections, and one request that needs net/http must not slow down all
// later pushes.
func (l *listener) returnToLoop(w http.ResponseWriter, r *http.Request, pushes []message.Push) {
	state, ok := r.Context().Value(requestStateKey{}).(*requestState)
	if !ok || l.cfg.TakeBack == nil || l.prefix == consolePrefix || r.ProtoMajor != 1 {
		return
	}
	if r.ContentLength < 0 || r.ContentLength > maxSimplePushBytes || slices.ContainsFunc(pushes, l.needsHandler) {
		return
	}
	state.simplePushes = state.earlierSimplePushes + 1
	needed := pushesBeforeTakeBack
	if state.earlierSimplePushes == state.earlierRequests {
		needed = pushesAfterRefusal
	}
	if state.simplePushes >= needed {
		l.cfg.TakeBack(w, r)
	}
}
