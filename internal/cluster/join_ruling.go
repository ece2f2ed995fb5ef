package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/cluster/link"
)

// A joining node asks the other nodes again and again, and each round ends with a ruling. Early
// votes may mislead, because links are still being dialled and more nodes may be starting. So the
// less the votes prove, the longer the node keeps asking before it acts on them. An owner is a node
// that already owns keys:
//
//	Votes                                       | Ruling | After
//	against this node, and an owner refuses     | reject | at once
//	against it, because a link is not up yet    | reject | silentBeats
//	against it otherwise                        | reject | startTogetherBeats
//	not against it, but some nodes are silent   | pass   | see beatsToAwaitSilent
//	not against it, and no later vote matters   | pass   | at once
//	not against it, but more nodes may start    | pass   | startTogetherBeats
//
// A node passes only if checkSameRing, checkIsolation and its exclusion allow that, too.

// These times limit how long a joining node waits for votes, in beats. Between them lies
// silentBeats, after which a node that does not answer counts as dead.
const (
	startTogetherBeats = 1 // time for nodes that start together to find each other
	// isolatedBeats applies if no node has accepted this one, and some registered nodes do not
	// answer. The registry considers those nodes alive, so this node may be the one that is cut
	// off.
	isolatedBeats = 30
)

// A ruling is the result of a check whether this node may join.
type ruling struct {
	outcome outcome
	reason  error // what speaks against this node; nil if it passes, and may be nil with askAgain
}

type outcome uint8

const (
	askAgain outcome = iota // it is too early to tell, for example because votes are missing
	pass
	reject
)

// rejectAfter returns a rejection once this node has been asking for the given patience. Until then
// the reason may still go away. Both times are in heartbeat intervals.
func rejectAfter(patience, waited int, reason error) ruling {
	if waited < patience {
		return ruling{askAgain, reason}
	}
	return ruling{reject, reason}
}

// askForAdmission asks the other nodes once whether they admit this node, which has been asking for
// the given time. "asked" says whether nodes that are still starting get a vote, too.
func (a *admission) askForAdmission(ctx context.Context, waited time.Duration, asked electorate) ruling {
	if reason := a.checkCutOff(ctx); reason != nil {
		return ruling{reject, reason}
	}
	if registry, ok := a.topology.registry.(StoreRegistry); ok {
		if reason := registry.CheckAddresses(); reason != nil {
			return ruling{reject, reason}
		}
	}

	votes := a.voters.collect(ctx, asked)
	a.voters.exclusion.update(a.links.All(), a.beat)
	return a.ruleOn(votes, int(waited/a.beat), asked)
}

// ruleOn returns the ruling on the given votes, after this node has been asking for the given
// number of beats.
func (a *admission) ruleOn(votes []vote, beats int, asked electorate) ruling {
	if reason := checkMayJoin(a.name, votes); reason != nil {
		return rejectAfter(beatsBeforeRejection(reason, votes), beats, reason)
	}
	if r := a.topology.list.checkSameRing(votes, beats); r.outcome != pass {
		return r
	}
	if r := a.checkIsolation(votes, beats); r.outcome != pass {
		return r
	}

	// Nothing speaks against this node so far, but more votes may come.
	if beats < a.beatsToAwaitVotes(votes, asked) {
		return ruling{outcome: askAgain}
	}
	// A node is excluded for a while after owners have refused it. They may only be restarting, so
	// it must not take over yet.
	isAccepted := slices.ContainsFunc(votes, vote.isOwnerAccepting)
	if a.voters.exclusion.isActive() && !isAccepted {
		return ruling{outcome: askAgain}
	}
	return ruling{outcome: pass}
}

// beatsBeforeRejection returns how long a joining node keeps asking before it acts on a reason that
// checkMayJoin has returned.
func beatsBeforeRejection(reason error, votes []vote) int {
	// The refusal of a node that owns keys needs no confirmation.
	if slices.ContainsFunc(votes, vote.isOwnerRefusing) {
		return 0
	}
	// The first attempt to dial a node may still succeed.
	if errors.Is(reason, link.ErrNotLinkedYet) {
		return silentBeats
	}
	// Nodes that are still starting may change the majority.
	return startTogetherBeats
}

// beatsToAwaitVotes returns how long a joining node keeps asking before it relies on the given
// votes, none of which keeps it out.
func (a *admission) beatsToAwaitVotes(votes []vote, asked electorate) int {
	count := map[voteStatus]int{}
	for _, o := range votes {
		count[o.status]++
	}
	isStatic := a.topology.list.isUsed()

	if silent := count[voteSilent]; silent > 0 {
		return beatsToAwaitSilent(silent, count[voteAccept], isStatic)
	}

	// Nodes that are still starting have no say if the running cluster decides.
	if asked == runningCluster || slices.ContainsFunc(votes, vote.isOwnerAccepting) {
		return 0
	}
	// No further node can start if the whole static list is running.
	if isStatic && len(votes) > 0 && count[voteAbsent] == 0 {
		return 0
	}
	return startTogetherBeats
}

// beatsToAwaitSilent is beatsToAwaitVotes for the case that some nodes have not answered. The
// arguments are the numbers of silent and of accepting nodes.
func beatsToAwaitSilent(silent, accepting int, isStatic bool) int {
	// This node may be the isolated one. But a static list also names nodes that are not running.
	if accepting == 0 && !isStatic {
		return isolatedBeats
	}
	// The silent nodes could outvote the others, so wait until they count as dead.
	if silent > accepting {
		return silentBeats
	}
	return startTogetherBeats
}
