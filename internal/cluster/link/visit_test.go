package link_test

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

func TestVisitCarriesOnlyItsOwnCommands(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := new(memoryNetwork)
		one, two := network.start(t, "n1", nil), network.start(t, "n2", nil)
		to, closeLink, err := one.links.Visit(t.Context(), link.Peer{Name: "n2", Addrs: []string{two.addr}})
		if err != nil {
			t.Fatal(err)
		}
		defer closeLink()

		to.NotifyRevoked("k", nil)
		time.Sleep(2 * time.Second) // The visitor sends heartbeats.
		if n, err := to.Kick(t.Context(), "k"); n != 100 || err != nil {
			t.Errorf("Kick() = %d, %v, want 100", n, err)
		}
		if texts, err := to.Inquire(t.Context(), "topic", ""); len(texts) != 1000 || err != nil {
			t.Errorf("Inquire() = %d texts, %v, want 1000", len(texts), err)
		}
		if _, err := to.Stats(t.Context()); !errors.Is(err, message.ErrUnreachable) {
			t.Errorf("Stats() = %v, want %v", err, message.ErrUnreachable)
		}
	})
}

// The visited process may be a standby, whose silence says nothing about the peer of that name.
func TestSilenceDuringVisitIsNotReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startWithoutListener(t, "n1", dialRawPeer(func(s *rawPeer) {
			s.acceptHandshake(t)
			io.Copy(io.Discard, s)
		}))
		_, closeLink, err := n.links.Visit(t.Context(), link.Peer{Name: "n2", Addrs: []string{"somewhere:1"}})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		closeLink()
		if got := n.handler.events; len(got) > 0 {
			t.Errorf("the handler got %q, want nothing", got)
		}
	})
}
