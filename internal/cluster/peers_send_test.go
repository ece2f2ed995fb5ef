package cluster

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"gopush/internal/cluster/link"
)

// otherProcesses is a Processes with a fixed result of Others.
type otherProcesses struct {
	Processes
	others     []Process
	isComplete bool
}

func (p otherProcesses) Others(context.Context) ([]Process, bool) { return p.others, p.isComplete }

func TestWhichProcessesARequestMisses(t *testing.T) {
	t.Parallel()
	at := func(name, instance, addr string) []Process { return []Process{{name, instance, []string{addr}}} }
	for _, row := range []struct {
		name, peers  string
		listed       []Process
		isIncomplete bool
		sendErr      error
		wantSent     int64
		wantMissing  []string
	}{
		{name: "a linked process", peers: "owner", listed: at("owner", "owner", "owner"), wantSent: 1},
		{name: "it fails", peers: "owner", sendErr: errLost, wantSent: 1, wantMissing: []string{"owner"}},
		{name: "its link is down", peers: "mute", wantMissing: []string{"mute"}},
		{name: "its link has broken", peers: "ended", listed: at("ended", "ended", "ended"), wantMissing: []string{"ended"}},
		{name: "only the store lists it", listed: at("mute", "mute", "mute"), wantMissing: []string{"mute"}},
		{name: "it has a namesake", peers: "owner", listed: at("owner", "standby", "owner"), wantSent: 1, wantMissing: []string{"owner"}},
		{name: "the list is incomplete", isIncomplete: true, wantMissing: []string{"self"}},
	} {
		among(t, row.peers, func(t *testing.T, s *surroundings) {
			p := s.Peers()
			p.processes = otherProcesses{others: row.listed, isComplete: !row.isIncomplete}
			var sent atomic.Int64
			missing := p.sendToAll(t.Context(), func(context.Context, *link.Link) error {
				sent.Add(1)
				return row.sendErr
			})

			if got := sent.Load(); got != row.wantSent {
				t.Errorf("%s: %d requests are sent, want %d", row.name, got, row.wantSent)
			}
			if !slices.Equal(missing, row.wantMissing) {
				t.Errorf("%s: sendToAll() = %q, want %q", row.name, missing, row.wantMissing)
			}
		})
	}
}

func TestListedProcessThatHasDialledIsTriedOnce(t *testing.T) {
	t.Parallel()
	among(t, "dialling", func(t *testing.T, s *surroundings) {
		if got := s.Peers().unlinked([]Process{{Instance: "dialling"}}, nil); len(got) != 1 {
			t.Errorf("unlinked() = %v, want one process", got)
		}
	})
}
