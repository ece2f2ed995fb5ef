package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/cluster/link"
)

// These times limit how long a joining node waits for votes, in beats.
const (
	startTogetherBeats = 1 // time for nodes that start together to find each other
	// isolatedBeats applies if no node has accepted this one, and some registered nodes do not answer.
	// The registry considers those nodes alive, so this node may be the one that is cut off.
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
// the given time.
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

// ruleOn returns the ruling on the given votes, after this node has been asking for the given number
// of beats.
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
	// The owners that have refused this node may only be restarting, so it must not take over yet.
	isAccepted := slices.ContainsFunc(votes, vote.isOwnerAccepting)
	if a.voters.exclusion.isActive() && !isAccepted {
		return ruling{outcome: askAgain}
	}
	return ruling{outcome: pass}
}

// beatsBeforeRejection returns how long a joining node keeps asking before it acts on a reason that
// checkMayJoin has returned.
func beatsBeforeRejection(reason error, votes []vote) int {
	switch {
	case slices.ContainsFunc(votes, vote.isOwnerRefusing):
		return 0
	case errors.Is(reason, link.ErrNotLinkedYet):
		return silentBeats
	}
	return startTogetherBeats
}

// beatsToAwaitVotes returns how long a joining node keeps asking before it relies on the given votes.
func (a *admission) beatsToAwaitVotes(votes []vote, asked electorate) int {
	count := map[voteStatus]int{}
	for _, o := range votes {
		count[o.status]++
	}
	isStatic := a.topology.list.isUsed()

	// Some nodes have not answered.
	mayBeIsolated := count[voteSilent] > 0 && count[voteAccept] == 0 && !isStatic
	switch {
	case mayBeIsolated:
		return isolatedBeats
	case count[voteSilent] > count[voteAccept]:
		return silentBeats
	case count[voteSilent] > 0:
		return startTogetherBeats
	}

	// All have answered, but more nodes may be starting. Those do not matter if a running cluster
	// decides, and cannot exist if the whole static list is running.
	isUpToOwners := asked == runningCluster || slices.ContainsFunc(votes, vote.isOwnerAccepting)
	isWholeListRunning := isStatic && len(votes) > 0 && count[voteAbsent] == 0
	if isUpToOwners || isWholeListRunning {
		return 0
	}
	return startTogetherBeats
}
