package link

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
)

// newIdleLinks returns the Links of the node n1 with one peer, which they do not dial.
func newIdleLinks(peer string) (*Links, *Link) {
	ls := &Links{peers: map[string]*Link{}, leaving: map[string]*Link{}}
	ls.cfg = Config{Handler: flushIgnorer{}, Self: func() Hello { return Hello{Name: "n1"} }}
	ls.SetPeers([]Peer{{Name: peer, Addrs: []string{"a:1"}}})
	return ls, ls.To(peer)
}

func TestConnectionIsDiscardedIfPeerChangesDuringHandshake(t *testing.T) {
	t.Parallel()
	for name, peers := range map[string][]Peer{"removed": nil, "moved": {{Name: "n2", Addrs: []string{"b:1"}}}} {
		ls, l := newIdleLinks("n2")
		conn, _ := net.Pipe()
		d := newDialledConn(l, conn, "a:1")
		ls.SetPeers(peers)

		l.serve(t.Context(), d, wireHello{})
		if l.Up() || !errors.Is(d.closed, errAddrsChanged) {
			t.Errorf("%s: Up() = %t, and the connection ends with %v, want false and %v", name, l.Up(), d.closed, errAddrsChanged)
		}
	}
}

func TestLinkToPeerThatHasReturnedKeepsRunning(t *testing.T) {
	t.Parallel()
	ls, l := newIdleLinks("n2")
	l.running = true
	ls.SetPeers(nil)
	ls.SetPeers([]Peer{{Name: "n2"}})
	if ls.stopFormerPeer(l) {
		t.Error("stopFormerPeer() = true, want false")
	}
}

func TestLinksThatAreNotMissing(t *testing.T) {
	t.Parallel()
	ls, _ := newIdleLinks("n1")
	if err := ls.CheckPeers(); err != nil {
		t.Errorf("without a link to a process of the same name, CheckPeers() = %v, want nil", err)
	}

	ls, l := newIdleLinks("n2")
	l.current.Store(newDialledConn(l, nil, "a:1"))
	if err := ls.CheckPeers(); err != nil {
		t.Errorf("with a link that is just coming up, CheckPeers() = %v, want nil", err)
	}
}

func TestSingleUntrustedPeerIsAnErrorOnlyBeforeTheFirstLink(t *testing.T) {
	t.Parallel()
	for everLinked, want := range map[bool]error{false: errUntrusted, true: nil} {
		ls, l := newIdleLinks("n2")
		ls.everLinked.Store(everLinked)
		l.swapErr(errUntrusted)
		if err := ls.CheckTrust(); !errors.Is(err, want) {
			t.Errorf("there has been a link: %t; CheckTrust() = %v, want %v", everLinked, err, want)
		}
	}
}

func TestInvalidCertificateMeansNeitherExpiryNorExclusion(t *testing.T) {
	t.Parallel()
	l := &Link{err: x509.CertificateInvalidError{Reason: x509.IncompatibleUsage}}
	if l.Expired() || l.RefusedByExcludedNode() {
		t.Errorf("Expired() = %t, RefusedByExcludedNode() = %t, want false", l.Expired(), l.RefusedByExcludedNode())
	}
}

func TestPeerThatHasLeftCausesAWarningOnlyWithAWrongSecret(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]string{errHandshake: "level=INFO", errSecret: "level=WARN"} {
		var log strings.Builder
		ls, l := newIdleLinks("n2")
		ls.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		l.peerLeft = true

		l.recordDialError(t.Context(), err)
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has %q, want %s", log.String(), want)
		}
	}
}

func TestOnlyAnAlertOfThePeerMeansThatItDistrustsThisNode(t *testing.T) {
	t.Parallel()
	for op, want := range map[string]bool{"remote error": true, "read": false, "write": false} {
		err := markCertificateError(stableError(&net.OpError{Op: op, Err: net.ErrClosed}))
		if got := errors.Is(err, errUntrusted); got != want {
			t.Errorf("%q means distrust: %t, want %t", err, got, want)
		}
	}
}

func TestHandshakesThatEndAtShutdownAreNoFailures(t *testing.T) {
	t.Parallel()
	ls, l := newIdleLinks("n2")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	conn, _ := net.Pipe()

	l.recordDialError(ctx, ctx.Err())
	ls.rejectPeer(ctx, &input{conn: conn}, ctx.Err())
	if got := ls.Stats.DialFailed.Load() + ls.Stats.Refused[BadHandshake].Load(); got != 0 {
		t.Errorf("%d failures are counted, want none", got)
	}
}

func TestNumberOfHandshakesIsLimited(t *testing.T) {
	t.Parallel()
	ls, _ := newIdleLinks("n2")
	for range maxHandshakes + 1 {
		conn, _ := net.Pipe()
		ls.Accept(conn, nil)
	}
	if got := ls.handshakes.Len(); got != maxHandshakes {
		t.Errorf("%d handshakes are in progress, want %d", got, maxHandshakes)
	}
}

func TestLinkMakesItsProcessReachableOnlyWhileItIsUp(t *testing.T) {
	t.Parallel()
	ls, l := newIdleLinks("n2")
	h := Hello{Name: "n2", Instance: "a"}
	l.setHello(h)
	if ls.CheckReachable(t.Context(), h, nil) == nil {
		t.Error("while the link is down, CheckReachable() = nil, want an error")
	}
	l.current.Store(newDialledConn(l, nil, "a:1"))
	if err := ls.CheckReachable(t.Context(), h, nil); err != nil {
		t.Errorf("while the link is up, CheckReachable() = %v, want nil", err)
	}
}

func TestOnlyAnOwnerWithoutLinksSuggestsThatItIsWrong(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		reason                   RefusalReason
		isJoined, isLinked, want bool
	}{
		{reason: BadSecret, isJoined: true, want: true},
		{reason: BadSecret, isJoined: true, isLinked: true},
		{reason: BadSecret},
		{reason: BadHandshake, isJoined: true},
	} {
		var log strings.Builder
		ls, l := newIdleLinks("n2")
		ls.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		ls.cfg.Self = func() Hello { return Hello{Joined: row.isJoined} }
		if row.isLinked {
			l.current.Store(newDialledConn(l, nil, "a:1"))
		}

		ls.logRefusal(new(net.TCPAddr), row.reason, errHandshake)
		if got := strings.Contains(log.String(), "if this node is wrong"); got != row.want {
			t.Errorf("in the case %+v, the log has %q", row, log.String())
		}
	}
}

func TestNewLinkReplacesOnlyTheLinkOfTheSameProcess(t *testing.T) {
	t.Parallel()
	for instance, want := range map[string]error{"a": errReplaced, "standby": errPeerClosed} {
		old := newFollowing().link
		old.peer = Hello{Name: "n2", Instance: "a"}
		old.in.conn, _ = net.Pipe()
		old.links.accepted = map[*acceptedConn]struct{}{old: {}}

		old.links.replaceAccepted(&acceptedConn{peer: Hello{Name: "n2", Instance: instance}})
		if err := old.setCloseReason(errPeerClosed); !errors.Is(err, want) {
			t.Errorf("after a link from the process %s, the old one ends with %v, want %v", instance, err, want)
		}
	}
}

func TestEachOfSeveralAcceptedLinksIsFound(t *testing.T) {
	t.Parallel()
	names := strings.Fields("a b c d e f g h")
	ls := &Links{accepted: map[*acceptedConn]struct{}{}}
	for _, name := range names {
		ls.replaceAccepted(&acceptedConn{peer: Hello{Name: name}})
	}
	for _, name := range names {
		if !ls.HasLinkFrom(name) {
			t.Errorf("HasLinkFrom(%s) = false, want true", name)
		}
	}
}
