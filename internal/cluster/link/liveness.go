package link

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/message"
)

// ErrBroken means that a push was sent, and that the link broke before its result arrived. It
// wraps message.ErrUnknown.
var ErrBroken = fmt.Errorf("%w: the link broke", message.ErrUnknown)

// liveness is what a Link knows about the peer's process. The cluster may take over the keys of a
// process that has crashed, so it must tell a crash from other reasons for a broken link:
//
//	What happens                              Crashed?      How it is recorded
//	it closes, and refuses a new connection   it seems so   isRefused
//	another process answers at its address    it seems so   Link.hello differs from joinedInstance
//	it falls silent, as if the network fails  unknown       closedAddr is "", so no refusal counts
//	it announces that it leaves, and closes   no            joinedInstance is ""
//
// It is guarded by Link.mu.
type liveness struct {
	// joinedInstance is the instance of the last process that has announced that it has joined. It
	// is "" if there was none, or if that process has left and its connection has ended.
	joinedInstance string
	// closedAddr is the address of the last connection that ended. It is "" if that connection fell
	// silent instead of being closed or reset.
	closedAddr string
	isRefused  bool      // the last attempt to connect to closedAddr was refused
	downSince  time.Time // when the last connection ended, or the Link was created
}

// AcceptsPushes reports whether the peer is expected to answer a push that is sent now. That is not
// the case if the link is down, if the peer has missed a heartbeat, or if the process at the other
// end has not joined the cluster yet. A process that has left still accepts pushes.
func (l *Link) AcceptsPushes() bool {
	d := l.current.Load()
	return d != nil && d.hasJoined.Load() && !d.isSilent.Load()
}

// Ended returns the instance of the last process that has joined under the peer's name, and reports
// whether that process seems to have ended. It seems so if its connection was closed or reset and
// new connections are refused, or if another process answers at its address.
func (l *Link) Ended() (instance string, hasEnded bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	joined := l.liveness.joinedInstance
	if joined == "" {
		return "", false
	}
	isReplaced := l.hello.Instance != joined
	return joined, l.liveness.isRefused || isReplaced
}

// DownFor returns how long the link has been down, or 0 if it is up.
func (l *Link) DownFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Up() {
		return 0
	}
	return time.Since(l.liveness.downSince)
}

// CloseIfSilent is for a peer that the registry no longer lists. It closes the link if the peer has
// missed a heartbeat, and then waits until the pushes on the link have failed, or until ctx ends.
func (l *Link) CloseIfSilent(ctx context.Context) {
	d := l.current.Load()
	if d == nil || !d.isSilent.Load() {
		return
	}
	d.close(fmt.Errorf("%w, and no longer registered", errSilent))
	select {
	case <-d.failed:
	case <-ctx.Done():
	}
}

// setHello records the peer's Hello, and reports whether its process has ever joined the cluster.
// That stays true when the process announces that it leaves, because it still accepts pushes.
func (l *Link) setHello(h Hello) (hasJoined bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hello = &h
	l.liveness.isRefused = false
	if h.Joined {
		l.liveness.joinedInstance = h.Instance
	}
	return h.Joined || h.Instance == l.liveness.joinedInstance
}

// recordBreak records that the connection to addr has ended with err.
func (l *Link) recordBreak(addr string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = err
	l.liveness.downSince = time.Now()
	l.liveness.closedAddr = addr
	if errors.Is(err, errSilent) {
		// Only a closed or reset connection is a sign that the process has ended; see Ended.
		l.liveness.closedAddr = ""
	}
	hasLeftForGood := errors.Is(err, ErrLeft) && !l.hello.Joined // It has not joined again.
	if hasLeftForGood {
		l.liveness.joinedInstance = "" // The end of a process that has left is no crash.
	}
}

// recordDial records whether an attempt to connect to addr was refused.
func (l *Link) recordDial(addr string, isRefused bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if addr == l.liveness.closedAddr {
		l.liveness.isRefused = isRefused
	}
}
