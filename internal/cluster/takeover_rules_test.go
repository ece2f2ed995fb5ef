package cluster

import (
	"context"
	"slices"
	"testing"
	"time"
)

func TestWhenProcessIsSuspected(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peer string
		change     func(*surroundings)
		want       bool
	}{
		{"it has ended", "ended", func(*surroundings) {}, true},
		{"it runs", "owner", func(*surroundings) {}, false},
		{"it was suspected before", "ended", func(s *surroundings) { s.takeovers.begin(Node{Name: "ended"}, "ended") }, false},
		{"this node is cut off", "ended", func(s *surroundings) { s.processes.err = errLost }, false},
		{"a comet is registered", "ended", func(s *surroundings) { s.view.Store(&view{nodes: []Node{{Legacy: true}}}) }, false},
	} {
		among(t, row.peer, func(t *testing.T, s *surroundings) {
			row.change(s)
			if _, got := s.takeovers.suspects(s.links.To(row.peer)); got != row.want {
				t.Errorf("%s: suspects() = %t, want %t", row.name, got, row.want)
			}
		})
	}
}

func TestWhenThisNodeMayBeTheIsolatedOne(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peers, writer string
		wait                time.Duration
		want                bool
	}{
		{"it has just lost all peers", "ended ended2", "", 0, true},
		{"it has lost its only peer", "ended", "", 0, false},
		{"it still has a link", "ended owner", "", 0, false},
		{"the peer has stopped writing", "ended ended2", "ended2", time.Minute, false},
		{"the peer still writes", "ended ended2", "ended", time.Minute, true},
	} {
		among(t, row.peers, func(t *testing.T, s *surroundings) {
			s.processes.writers = []Process{{Instance: row.writer}}
			time.Sleep(row.wait)
			if got := s.takeovers.mayBeIsolated(s.links.To("ended"), "ended"); got != row.want {
				t.Errorf("%s: mayBeIsolated() = %t, want %t", row.name, got, row.want)
			}
		})
	}
}

func TestWhenTakeoverEnds(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peer, oldAddr string
		leaseErr            error
		writer              Process
		age                 time.Duration
		want                bool
	}{
		{name: "nothing has changed", peer: "absent", age: time.Minute},
		{name: "the registry has removed it", peer: "", want: true},
		{name: "it has another address", peer: "absent", oldAddr: "2", want: true},
		{name: "a successor has joined", peer: "owner", want: true},
		{name: "this node is cut off", peer: "absent", leaseErr: errLost, want: true},
		{name: "it still writes", peer: "absent", writer: Process{Instance: "crashed"}, want: true},
		{name: "an unreachable successor starts", peer: "mute", writer: Process{Name: "mute"}},
		{name: "an unreachable successor may have joined", peer: "mute", writer: Process{Name: "mute"}, age: time.Minute, want: true},
		{name: "a linked successor has not joined", peer: "starting", writer: Process{Name: "starting"}, age: time.Minute},
	} {
		among(t, row.peer, func(t *testing.T, s *surroundings) {
			s.processes.err = row.leaseErr
			s.processes.writers = []Process{row.writer}
			node := Node{Name: row.peer, Admin: []string{row.peer + row.oldAddr}}
			s.takeovers.last[row.peer] = takeover{node: node, instance: "crashed", began: time.Now().Add(-row.age), isActive: true}

			s.takeovers.endOutdated()
			if got := len(s.takeovers.crashedNames()) == 0; got != row.want {
				t.Errorf("%s: the takeover has ended: %t, want %t", row.name, got, row.want)
			}
		})
	}
}

func TestTakeoverBeginsOnlyAfterACertainCrash(t *testing.T) {
	t.Parallel()
	for peers, want := range map[string][]string{
		"ended":        {"ended"},
		"ended owner":  {"ended"},
		"ended ended2": nil, // This node may be the isolated one.
		"absent mute":  nil,
	} {
		among(t, peers, func(t *testing.T, s *surroundings) {
			s.takeovers.checkPeers(t.Context())
			if got := s.takeovers.crashedNames(); !slices.Equal(got, want) {
				t.Errorf("next to %s, the keys of %q are taken over, want %q", peers, got, want)
			}
		})
	}
}

func TestNodeWithoutLinkIsNeitherTakenOverNorDefended(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		s.view.Store(viewOf(Node{Name: "new", Weight: 1}))
		s.takeovers.checkPeers(t.Context())
		if got := s.takeovers.crashedNames(); got != nil {
			t.Errorf("the keys of %q are taken over, want none", got)
		}
		if answer, _ := s.takeovers.answerEnded(t.Context(), "new"); len(answer) == 0 {
			t.Error("the node contradicts a takeover by another node")
		}
	})
}

func TestTakeoverNeedsAnAnswerFromAllButTheSuspect(t *testing.T) {
	t.Parallel()
	among(t, "owner", func(t *testing.T, s *surroundings) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for suspect, want := range map[string]bool{"owner": true, "other": false} {
			if got := s.takeovers.othersAgree(ended, suspect); got != want {
				t.Errorf("without an answer from owner, othersAgree(%s) = %t, want %t", suspect, got, want)
			}
		}
	})
}

func TestTakeoverFromNodeWithoutLinkEndsButIsRememberedForAWhile(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		node := Node{Name: "n2", Weight: 1}
		s.view.Store(viewOf(node))
		s.takeovers.begin(node, "crashed")
		for _, want := range []string{"crashed", ""} {
			s.takeovers.endOutdated()
			if got := s.takeovers.lastFrom("n2"); got.isActive || got.instance != want {
				t.Errorf("the last takeover is %+v, want an ended one with the instance %q", got, want)
			}
			time.Sleep(2 * unstableBeats * s.beat)
		}
	})
}
