package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// unusedList is a StaticRegistry whose methods are never called.
type unusedList struct{ StaticRegistry }

func TestHowLongJoiningNodeWaitsForVotes(t *testing.T) {
	t.Parallel()
	silent, absent := vote{status: voteSilent}, vote{status: voteAbsent}
	accept, owner := vote{status: voteAccept}, vote{status: voteAccept, joined: true}
	for _, row := range []struct {
		name                 string
		others               []vote
		isStatic, onlyOwners bool
		want                 int
	}{
		{name: "nobody answers", others: []vote{silent}, want: isolatedBeats},
		{name: "nobody in the list answers", others: []vote{silent}, isStatic: true, want: silentBeats},
		{name: "most are silent", others: []vote{silent, silent, owner}, want: silentBeats},
		{name: "some are silent", others: []vote{silent, owner}, want: startTogetherBeats},
		{name: "only owners are asked", onlyOwners: true, want: 0},
		{name: "an owner accepts", others: []vote{owner, absent}, want: 0},
		{name: "the whole list runs", others: []vote{accept}, isStatic: true, want: 0},
		{name: "a listed node is absent", others: []vote{accept, absent}, isStatic: true, want: startTogetherBeats},
		{name: "the list has no other node", isStatic: true, want: startTogetherBeats},
		{name: "more nodes may register", others: []vote{accept}, want: startTogetherBeats},
	} {
		list := new(staticList)
		if row.isStatic {
			list.registry = unusedList{}
		}
		a := &admission{topology: &topology{list: list}}

		asked := allNodes
		if row.onlyOwners {
			asked = runningCluster
		}
		if got := a.beatsToAwaitVotes(row.others, asked); got != row.want {
			t.Errorf("%s: the node waits for %d beats, want %d", row.name, got, row.want)
		}
	}
}

func TestOwnerThatDoesNotAnswerExcludesNoVotes(t *testing.T) {
	t.Parallel()
	for status, want := range map[voteStatus]error{voteSilent: errLost, voteAbsent: errLost, voteAccept: nil} {
		refusal := vote{name: "n1", status: voteRefuse, reason: errLost}
		votes := []vote{{name: "n3", joined: true, status: status}, refusal, refusal, refusal}
		if got := checkMayJoin("n2", votes); !errors.Is(got, want) {
			t.Errorf("checkMayJoin(%v) = %v, want %v", votes, got, want)
		}
	}
}

func TestTieIsDecidedByLowestRefusingName(t *testing.T) {
	t.Parallel()
	refuse := func(name string) vote { return vote{name: name, status: voteRefuse, reason: errors.New(name)} }
	others := []vote{refuse("n4"), {name: "n3", status: voteAccept}, refuse("n1")}
	if got, want := checkMayJoin("n2", others), others[0].reason; !errors.Is(got, want) {
		t.Errorf("checkMayJoin() = %v, want the first refusal, %v", got, want)
	}
}

func TestChangeOfAdmissionIsLoggedAndReportedOnce(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	reports := 0
	a := &admission{
		localNode: &localNode{log: slog.New(slog.NewTextHandler(&log, nil))},
		onChange:  func(context.Context, error) { reports++ },
	}
	for _, step := range []struct {
		reason                       error
		isLogged, hasFix, isReported bool
	}{
		{reason: nil},
		{reason: link.ErrDiffers, isLogged: true, hasFix: true, isReported: true},
		{reason: link.ErrDiffers},
		{reason: ErrCutOff, isLogged: true},
		{reason: ErrNotReached, isLogged: true, isReported: true},
		{reason: fmt.Errorf("%w: node n2", ErrNotReached), isLogged: true},
		{reason: nil, isReported: true},
	} {
		log.Reset()
		before := reports
		a.setAdmissionError(t.Context(), step.reason)

		if got := log.Len() > 0; got != step.isLogged {
			t.Errorf("the reason %q is logged: %t, want %t", step.reason, got, step.isLogged)
		}
		if got := strings.Contains(log.String(), "fix="); got != step.hasFix {
			t.Errorf("the reason %q comes with a fix: %t, want %t", step.reason, got, step.hasFix)
		}
		if got := reports > before; got != step.isReported {
			t.Errorf("the reason %q is reported: %t, want %t", step.reason, got, step.isReported)
		}
	}
}

func TestNodeRoutesOnlyWithCurrentRing(t *testing.T) {
	t.Parallel()
	self, other := Node{Name: "n1", Weight: 1, Self: true}, Node{Name: "n2", Weight: 1}
	owning := newView([]Node{self}, []Node{self}, nil, nil)
	forwarding := &view{ring: owning.ring}
	for _, row := range []struct {
		name       string
		view       *view
		registered []Node
		want       bool
	}{
		{"it owns keys", owning, []Node{self}, true},
		{"others own keys", forwarding, []Node{other}, true},
		{"it is about to own keys", forwarding, []Node{self, other}, false},
		{"nobody owns keys", new(view), nil, false},
	} {
		var top topology
		top.view.Store(row.view)
		top.registered.Store(&row.registered)
		if got := top.canRoute(); got != row.want {
			t.Errorf("%s: canRoute() = %t, want %t", row.name, got, row.want)
		}
	}
}

func TestWhenOwnerGivesUpItsKeys(t *testing.T) {
	t.Parallel()
	lasting := func(err error, beats int) (e lastingError) {
		e.update(errLost) // An earlier failure must not count.
		e.update(nil)
		for range beats {
			e.update(err)
		}
		return e
	}
	for _, row := range []struct {
		name              string
		refusal, conflict lastingError
		want              error
	}{
		{name: "a short refusal", refusal: lasting(link.ErrDiffers, refusedBeats-1)},
		{name: "a lasting refusal", refusal: lasting(link.ErrDiffers, refusedBeats), want: link.ErrDiffers},
		{name: "the others may give up first", refusal: lasting(errLost, lastOwnerBeats-1)},
		{name: "the others have not given up", refusal: lasting(errLost, lastOwnerBeats), want: errLost},
		{name: "an unlisted owner may give up first", conflict: lasting(errLost, lastOwnerBeats+silentBeats)},
		{name: "an unlisted owner stays", conflict: lasting(errLost, lastOwnerBeats+silentBeats+1), want: errLost},
	} {
		among(t, "", func(t *testing.T, s *surroundings) {
			if err := s.findReasonToGiveUp(t.Context(), row.refusal, row.conflict, nil); !errors.Is(err, row.want) {
				t.Errorf("%s: findReasonToGiveUp() = %v, want %v", row.name, err, row.want)
			}
		})
	}
}

func TestRulingOnJoiningNode(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		peers      string
		waited     time.Duration
		leaseErr   error
		isExcluded bool
		want       outcome
	}{
		{peers: "owner", want: pass},
		{peers: "owner", leaseErr: ErrCutOff, want: reject},
		{peers: "owner", isExcluded: true, want: pass},
		{peers: "absent", want: askAgain},
		{peers: "absent", waited: time.Minute, want: pass},
		{peers: "absent", waited: time.Minute, isExcluded: true, want: askAgain},
		{peers: "wrong-owner", want: reject},
		{peers: "wrong-starting wrong2-starting", want: askAgain},
		{peers: "wrong-starting wrong2-starting", waited: time.Second, want: reject},
	} {
		among(t, row.peers, func(t *testing.T, s *surroundings) {
			s.processes.err = row.leaseErr
			if row.isExcluded {
				s.voters.exclusion.lastRefusal.Store(new(time.Now()))
			}
			if got := s.askForAdmission(t.Context(), row.waited, allNodes); got.outcome != row.want {
				t.Errorf("in the case %+v, the ruling is %v", row, got)
			}
		})
	}
}

func TestOwnerThatRefusesDoesNotAdmit(t *testing.T) {
	t.Parallel()
	for peer, want := range map[string]bool{"owner": true, "wrong-owner": false} {
		among(t, peer, func(t *testing.T, s *surroundings) {
			if got := s.isAcceptedByOwner(); got != want {
				t.Errorf("next to %s, isAcceptedByOwner() = %t, want %t", peer, got, want)
			}
		})
	}
}

// unreachableAddresses is a StoreRegistry that finds fault with the registered addresses.
type unreachableAddresses struct{ StoreRegistry }

func (unreachableAddresses) Healthy() error        { return nil }
func (unreachableAddresses) CheckAddresses() error { return ErrNotReached }

func TestNodeWithUnreachableAddressesIsRejected(t *testing.T) {
	t.Parallel()
	among(t, "owner", func(t *testing.T, s *surroundings) {
		s.topology.registry = unreachableAddresses{}
		if got, want := s.askForAdmission(t.Context(), 0, allNodes), (ruling{reject, ErrNotReached}); got != want {
			t.Errorf("the ruling is %v, want %v", got, want)
		}
	})
}

func TestJoinReturnsTheErrorOfTheRegistry(t *testing.T) {
	t.Parallel()
	for _, hasReported := range []bool{false, true} {
		among(t, "", func(t *testing.T, s *surroundings) {
			if hasReported {
				close(s.firstReport)
			} else {
				s.registry.err = errLost
			}
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			if err := s.Join(ctx); !errors.Is(err, errLost) {
				t.Errorf("the registry has reported: %t; Join() = %v, want %v", hasReported, err, errLost)
			}
		})
	}
}

// Nodes that cannot reach each other must not register at the same time again.
func TestUnreachedNodeWithdrawsForARandomTime(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		s.notAdmitted.Store(ErrNotReached)
		pauses := map[time.Duration]bool{}
		for range 3 {
			began := time.Now()
			_ = s.withdraw(t.Context())
			pauses[time.Since(began)] = true
		}
		if len(pauses) == 1 {
			t.Errorf("the pauses are %v, want different ones", pauses)
		}
	})
}

func TestGivingUpDoesNotWaitForUnreachableRegistry(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		s.registry.err = errLost
		began := time.Now()
		s.leaveRegistry(t.Context())
		if got := time.Since(began); got != 0 {
			t.Errorf("leaveRegistry() takes %v, want no time", got)
		}
	})
}

func TestLeavingNodeIsNeededWhileItOwesResults(t *testing.T) {
	t.Parallel()
	among(t, "owner idle", func(t *testing.T, s *surroundings) {
		s.links.To("owner").Publish([]message.Push{{Key: "k"}}, func([]message.Result) {})
		for leaver, want := range map[string]bool{"owner": true, "idle": false, "unknown": false} {
			if answer, _ := s.answerForwarding(t.Context(), leaver); (len(answer) > 0) != want {
				t.Errorf("the answer to %s is %q, want yes: %t", leaver, answer, want)
			}
		}
	})
}

func TestOnlyRefusedOrCutOffNodeStopsForwarding(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		k := &Keys{refusal: &s.refusal}
		for reason, want := range map[error]error{link.ErrDiffers: message.ErrUnreachable, ErrCutOff: message.ErrUnreachable, ErrNotReached: nil} {
			s.setAdmissionError(t.Context(), reason)
			if err := k.refusalError(); !errors.Is(err, want) {
				t.Errorf("with the reason %q, pushes fail with %v, want %v", reason, err, want)
			}
		}
	})
}

func TestStaticNodeAsksStartingNodesBeforeItRegisters(t *testing.T) {
	t.Parallel()
	among(t, "wrong-starting wrong2-starting", func(t *testing.T, s *surroundings) {
		s.list.registry = new(ownEntry)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := s.register(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("register() = %v, want it to wait until its deadline", err)
		}
	})
}

func TestStaticNodeIsRejectedNextToAnUnlistedOwner(t *testing.T) {
	t.Parallel()
	among(t, "unlisted-owner", func(t *testing.T, s *surroundings) {
		s.list.registry = new(ownEntry)
		if got := s.ruleOn(nil, incomingLinkBeats, allNodes); got.outcome != reject || !errors.Is(got.reason, link.ErrDiffers) {
			t.Errorf("the ruling is %v, want a rejection with %v", got, link.ErrDiffers)
		}
	})
}

func TestJoiningNodeWaitsForUnreachedNodeWithRecentLease(t *testing.T) {
	t.Parallel()
	among(t, "mute", func(t *testing.T, s *surroundings) {
		s.processes.writers = []Process{{Name: "mute"}}
		if got := s.checkIsolation([]vote{{name: "mute"}}, 0); got.outcome != askAgain {
			t.Errorf("the ruling is %v, want the node to ask again", got)
		}
	})
}
