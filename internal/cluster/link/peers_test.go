package link_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster/link"
	"gopush/internal/message"
	"gopush/internal/testkit/testenv"
)

// Other nodes can still establish links while one IP address starts more handshakes than the limit
// allows and never completes them.
func TestHalfOpenHandshakesDoNotBlockOtherNodes(t *testing.T) {
	t.Parallel()
	one := start(t, "n1", nil)
	dialer := net.Dialer{LocalAddr: testenv.LocalAddress(t, "127.0.0.2")}
	for range 300 {
		c, err := dialer.Dial("tcp", one.addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		s := &rawPeer{Conn: c}
		s.send(link.Command, "1", "n3", nonce)
		go io.Copy(io.Discard, c)
	}
	two := start(t, "n2", nil)
	two.links.SetPeers([]link.Peer{{Name: "n1", Addrs: []string{one.addr}}})
	two.handler.waitEvent(t, "up n1 n1")
	if failed := two.links.Stats.DialFailed.Load(); failed != 0 {
		t.Errorf("with half-open handshakes, %d attempts to link failed, want 0", failed)
	}
}

// CheckPeers reports the peers without a link, and the reason.
func TestMissingLinksAreReported(t *testing.T) {
	t.Parallel()
	n := start(t, "n1", nil)
	if err := n.links.CheckPeers(); err != nil {
		t.Errorf("without peers: %v", err)
	}
	n.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{testenv.FreeAddress(t)}}})
	waitFor(t, "n2 is missing", func() bool {
		err := n.links.CheckPeers()
		return err != nil && strings.Contains(err.Error(), "no link to node n2: ")
	})
}

// The link to a new peer has failed only when the first attempt to reach the peer has failed.
func TestNewLinkHasNotFailed(t *testing.T) {
	t.Parallel()
	dialling, fail := context.WithCancel(t.Context())
	defer fail()
	n := start(t, "n1", func(cfg *link.Config) {
		cfg.Dial = func(context.Context, string) (net.Conn, error) {
			<-dialling.Done()
			return nil, errors.New("no route")
		}
	})
	n.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{testenv.FreeAddress(t)}}})
	if n.links.To("n2").HasFailed() {
		t.Error("the link has failed during the first attempt")
	}
	fail()
	waitFor(t, "the link has failed", n.links.To("n2").HasFailed)
}

func TestPeerIsAbsentIfNoNodeListens(t *testing.T) {
	t.Parallel()
	failWith := func(err error) func(*link.Config) {
		return func(cfg *link.Config) {
			cfg.Dial = func(context.Context, string) (net.Conn, error) { return nil, err }
		}
	}
	for _, row := range []struct {
		name   string
		change func(*link.Config)
		want   bool
	}{
		{"refused", failWith(syscall.ECONNREFUSED), true},
		{"reset", failWith(syscall.ECONNRESET), true},
		{"closed without a reply", dialRawPeer(func(s *rawPeer) { s.readCommand(t) }), true},
		{"timed out", failWith(context.DeadlineExceeded), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := startWithoutListener(t, "n1", row.change)
			n.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{"somewhere:1"}}})
			synctest.Wait()
			if to := n.links.To("n2"); to.Absent() != row.want {
				t.Errorf("%s: Absent() = %t with the error %v, want %t", row.name, to.Absent(), to.Err(), row.want)
			}
		})
	}
}

func TestOnlyTheDescribedProcessIsReachable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := new(memoryNetwork)
		one, two := network.start(t, "n1", nil), network.start(t, "n2", nil)
		for instance, want := range map[string]string{"n2-1": "<nil>", "n2-2": "n2:1: another process with this node name is running"} {
			err := one.links.CheckReachable(t.Context(), link.Hello{Name: "n2", Instance: instance}, []string{two.addr})
			if got := fmt.Sprint(err); got != want {
				t.Errorf("CheckReachable(%s) = %s, want %s", instance, got, want)
			}
		}
		if err := one.links.CheckReachable(t.Context(), link.Hello{Name: "n3"}, []string{"n3:1"}); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("CheckReachable(n3) = %v, want %v", err, syscall.ECONNREFUSED)
		}
	})
}

// A removed peer still delivers the results of its pushes. The link then ends, unless the node has
// become a peer again.
func TestLinkToRemovedPeerAwaitsResults(t *testing.T) {
	t.Parallel()
	for _, returns := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			one, s := linkToRawPeer(t)
			to := one.links.To("n2")
			results := make(chan message.Result, 1)
			to.Publish([]message.Push{{Key: "k"}}, func(r []message.Result) { results <- r[0] })
			s.readCommand(t)

			one.links.SetPeers(nil)
			if returns {
				one.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{"somewhere:1"}}})
			}
			s.sendPush("receipts", "0", "0", "7", "0", "0")
			synctest.Wait()

			if r := <-results; r.ID != 7 || to.AwaitsResults() {
				t.Errorf("the result is %+v and AwaitsResults() = %t, want the ID 7 and false", r, to.AwaitsResults())
			}
			if to.Up() != returns {
				t.Errorf("Up() = %t, want %t", to.Up(), returns)
			}
		})
	}
}

func TestStoppedNodeClosesNewConnections(t *testing.T) {
	t.Parallel()
	var n *node
	t.Run("running", func(t *testing.T) { n = startWithoutListener(t, "n1", nil) })
	conn := n.pipe()
	conn.SetDeadline(time.Now())
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("Read() = %v, want %v", err, io.EOF)
	}
}
