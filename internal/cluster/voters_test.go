package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"

	"gopush/internal/cluster/link"
)

func TestVoteFollowsStateOfLink(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		peer   string
		status voteStatus
		joined bool
	}{
		{"owner", voteAccept, true},
		{"starting", voteAccept, false},
		{"absent", voteAbsent, false},
		{"mute", voteSilent, false},
		{"dialling", voteNoOutboundRoute, true},
		{"wrong-owner", voteRefuse, true},
		{"wrong-starting", voteRefuse, false},
		{"wrong-excluded", voteAbsent, false},
	} {
		among(t, row.peer, func(t *testing.T, s *surroundings) {
			got := s.voters.requestVote(t.Context(), row.peer, runningCluster)
			if got.status != row.status || got.joined != row.joined {
				t.Errorf("the vote of %s is %+v, want the status %d and joined = %t", row.peer, got, row.status, row.joined)
			}
		})
	}
}

func TestEachOtherGopushNodeVotesOnce(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		s.registered.Store(&[]Node{{Name: "self"}, {Name: "comet", Legacy: true}, {Name: "n2"}, {Name: "n2"}})
		if got, want := nodeNames(s.voters.otherNodes()), []string{"n2"}; !slices.Equal(got, want) {
			t.Errorf("the voters are %q, want %q", got, want)
		}
	})
}

func TestExclusionBeginsLastsAndEnds(t *testing.T) {
	t.Parallel()
	const notExcluded, long = -1, exclusionBeats * time.Second
	for _, row := range []struct {
		peers        string
		before, want time.Duration // the time since the last refusal
	}{
		{"wrong-owner", notExcluded, 0},
		{"wrong-owner", long, 0},
		{"wrong-starting", notExcluded, notExcluded},
		{"wrong-starting", long, 0},
		{"wrong-excluded", long, notExcluded},
		{"owner", time.Second, time.Second},
		{"owner", long, notExcluded},
	} {
		among(t, row.peers, func(t *testing.T, s *surroundings) {
			if row.before != notExcluded {
				s.voters.exclusion.lastRefusal.Store(new(time.Now().Add(-row.before)))
			}

			s.voters.exclusion.update(s.links.All(), s.beat)
			got := time.Duration(notExcluded)
			if last := s.voters.exclusion.lastRefusal.Load(); last != nil {
				got = time.Since(*last)
			}
			if got != row.want {
				t.Errorf("next to %s, the age of the last refusal changes from %v to %v, want %v", row.peers, row.before, got, row.want)
			}
		})
	}
}

func TestFirstOwnerByNameGivesUpLast(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		reason error
		other  vote
		want   bool
	}{
		{errLost, vote{name: "n1", joined: true, status: voteRefuse}, false},
		{errLost, vote{name: "n3", joined: true, status: voteRefuse}, true},
		{errLost, vote{name: "n1", joined: true, status: voteAccept}, true},
		{errLost, vote{name: "n1", status: voteRefuse}, true},
		{link.ErrDiffers, vote{name: "n3", joined: true, status: voteRefuse}, false},
	} {
		if got := givesUpLast("n2", row.reason, []vote{row.other}); got != row.want {
			t.Errorf("givesUpLast(n2, %q, %+v) = %t, want %t", row.reason, row.other, got, row.want)
		}
	}
}

func TestWhenNodeIsCutOff(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peers                   string
		store, registry, before, want error
		isStatic                      bool
	}{
		{name: "all is well", peers: "owner"},
		{name: "without the store", peers: "owner", store: ErrCutOff, want: ErrCutOff},
		{name: "without the store and links", peers: "mute", store: ErrCutOff},
		{name: "while it catches up", peers: "owner", store: errLost},
		{name: "dropped by the registry", peers: "owner", registry: errLost, want: ErrCutOff},
		{name: "without the registry and links", peers: "mute", registry: errLost},
		{name: "still without the registry", peers: "mute", registry: errLost, before: ErrCutOff, want: ErrCutOff},
		{name: "with a static list", peers: "owner", registry: errLost, isStatic: true},
	} {
		among(t, row.peers, func(t *testing.T, s *surroundings) {
			s.processes.err = row.store
			s.registry.err = row.registry
			s.notAdmitted.Store(row.before)
			if row.isStatic {
				s.list.registry = unusedList{}
			}
			if err := s.checkCutOff(t.Context()); !errors.Is(err, row.want) {
				t.Errorf("%s: checkCutOff() = %v, want %v", row.name, err, row.want)
			}
		})
	}
}

func TestOnlyNodeWithCurrentRegistrySaysThatAnotherWasDropped(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		node        string
		registryErr error
		isAdmitted  bool
		want        bool
	}{
		{"gone", nil, true, true},
		{"mute", nil, true, false},
		{"gone", errLost, true, false},
		{"gone", nil, false, false},
	} {
		among(t, "mute", func(t *testing.T, s *surroundings) {
			s.registry.err = row.registryErr
			s.setAdmitted(row.isAdmitted)
			if answer, _ := s.answerDropped(t.Context(), row.node); (len(answer) > 0) != row.want {
				t.Errorf("in the case %+v, the answer is %q", row, answer)
			}
		})
	}
}

func TestNodeThatReachesNoRunningNodeStaysOut(t *testing.T) {
	t.Parallel()
	for peers, want := range map[string]error{"mute": ErrNotReached, "mute owner": nil, "absent": nil} {
		among(t, peers, func(t *testing.T, s *surroundings) {
			s.processes.writers = []Process{{Name: "mute"}}
			_ = s.confirmAdmission(t.Context())
			if err := s.AdmissionError(); !errors.Is(err, want) {
				t.Errorf("next to %s, AdmissionError() = %v, want %v", peers, err, want)
			}
		})
	}
}

func TestNodesWithoutKeysVoteOnlyAmongAllNodes(t *testing.T) {
	t.Parallel()
	for asked, want := range map[electorate][]string{
		runningCluster: {"mute", "owner"},
		allNodes:       {"mute", "owner", "starting"},
	} {
		among(t, "mute owner starting", func(t *testing.T, s *surroundings) {
			var got []string
			for _, o := range s.voters.collect(t.Context(), asked) {
				got = append(got, o.name)
			}
			if !slices.Equal(got, want) {
				t.Errorf("collect(%d) has the votes of %q, want %q", asked, got, want)
			}
		})
	}
}

func TestExcludedNodeHeedsRefusalOfAnotherOne(t *testing.T) {
	t.Parallel()
	among(t, "wrong-excluded", func(t *testing.T, s *surroundings) {
		s.voters.exclusion.lastRefusal.Store(new(time.Now()))
		if got := s.voters.requestVote(t.Context(), "wrong-excluded", allNodes); got.status != voteRefuse {
			t.Errorf("the vote is %+v, want a refusal", got)
		}
	})
}

func TestVoteOfNodeWithUntrustedCertificate(t *testing.T) {
	t.Parallel()
	among(t, "expired untrusted", func(t *testing.T, s *surroundings) {
		for _, row := range []struct {
			peer   string
			asked  electorate
			status voteStatus
			joined bool
		}{
			{"untrusted", runningCluster, voteRefuse, true},
			{"untrusted", allNodes, voteRefuse, false},
			{"expired", runningCluster, voteRefuse, true},
			{"expired", allNodes, voteAbsent, false},
		} {
			if got := s.voters.requestVote(t.Context(), row.peer, row.asked); got.status != row.status || got.joined != row.joined {
				t.Errorf("in the case %+v, the vote is %+v", row, got)
			}
		}
	})
}

// The registry reports a node shortly before this node dials it.
func TestNodeThatIsNotDialledYetIsSilent(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		votes := []vote{s.voters.requestVote(t.Context(), "new", allNodes), s.voters.fromLink("new")}
		if silent := (vote{name: "new", status: voteSilent}); votes[0] != silent || votes[1] != silent {
			t.Errorf("the votes are %+v, want %+v", votes, silent)
		}
		if err := s.findUnreached(votes, []Process{{Name: "new"}}); err != nil {
			t.Errorf("findUnreached() = %v, want nil", err)
		}
	})
}

func TestVoteOfDiallingNodeFollowsItsOwnHello(t *testing.T) {
	t.Parallel()
	among(t, "dialling dialling-starting", func(t *testing.T, s *surroundings) {
		if got := s.voters.requestVote(t.Context(), "dialling-starting", allNodes); got.status != voteNoOutboundRoute || got.joined {
			t.Errorf("the vote is %+v, want that of an unreached node without keys", got)
		}
	})
}
