package link

import (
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
