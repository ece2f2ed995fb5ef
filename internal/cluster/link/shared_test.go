package link_test

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster/link"
	"gopush/internal/testenv"
)

// An address that leaves more handshakes half open than the limit allows does not prevent other
// nodes from linking.
func TestHalfOpenHandshakesKeepNoNodeOut(t *testing.T) {
	t.Parallel()
	linked := func(to *node, name string) time.Duration {
		began := time.Now()
		n := start(t, name, nil)
		n.links.SetPeers([]link.Peer{{Name: "n1", Addrs: []string{to.addr}}})
		waitFor(t, name+" is linked", func() bool { return n.links.To("n1").Up() })
		return time.Since(began)
	}
	one := start(t, "n1", nil)
	before := linked(one, "n2")
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	for range 300 {
		c, err := dialer.Dial("tcp", one.addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		s := &stranger{Conn: c}
		s.say(link.Command, "1", "n3", nonce)
		go io.Copy(io.Discard, c)
	}
	if with := linked(one, "n4"); with > before+time.Second {
		t.Errorf("with half-open handshakes a node is linked after %v, without after %v", with, before)
	}
}

// Missing reports the peers without a link, and the reason.
func TestMissingLinksAreTold(t *testing.T) {
	t.Parallel()
	n := start(t, "n1", nil)
	if err := n.links.Missing(); err != nil {
		t.Errorf("without peers: %v", err)
	}
	n.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{testenv.FreeAddress(t)}}})
	waitFor(t, "n2 is missing", func() bool {
		err := n.links.Missing()
		return err != nil && strings.Contains(err.Error(), "no link to node n2: ")
	})
}
