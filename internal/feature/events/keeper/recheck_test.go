package keeper_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
	"gopush/internal/peers"
)

// twoNodes is a cluster as the node of a rig sees it.
type twoNodes struct {
	peers.Single
	isAlone, isFollower atomic.Bool
	clean               peers.Handler
}

func (n *twoNodes) Leads(string) bool                { return !n.isFollower.Load() }
func (n *twoNodes) Handle(_ string, h peers.Handler) { n.clean = h }

func (n *twoNodes) Others() []string {
	if n.isAlone.Load() {
		return nil
	}
	return []string{"n2"}
}

// follower is the same cluster as the other node sees it.
type follower struct {
	peers.Single
	leader *twoNodes
}

func (follower) Leads(string) bool    { return false }
func (follower) Leader(string) string { return "n1" }

func (f follower) Call(ctx context.Context, _, _, query string) ([]string, error) {
	return f.leader.clean(ctx, query)
}

func TestWaitingEventLosesItsTextAfterACrash(t *testing.T) {
	t.Parallel()
	for name, crash := range map[string]func(*rig){
		"node leaves":   func(r *rig) { r.nodes.isAlone.Store(true) },
		"node restarts": func(r *rig) { go r.newKeeper(follower{peers.Single{Name: "n2"}, r.nodes}).Run(r.t.Context()) },
		"leader changes": func(r *rig) {
			r.nodes.isFollower.Store(true)
			time.Sleep(2 * time.Second)
			r.nodes.isFollower.Store(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(r *rig) {
				kept, deleted := r.push("k", message.Trim{}), r.push("k", message.Trim{})
				before := r.addWakeUp("kept", "k", kept, kept)
				original := r.addWakeUp("deleted", "k", deleted, deleted)
				time.Sleep(5 * time.Second)
				_, err := r.Delete(r.t.Context(), "k", deleted) // Nobody reports this deletion.
				r.check(err)
				r.expectAfter(time.Minute, "kept:text deleted:text")

				crash(r)
				r.expectAfter(5*time.Second, "kept:text deleted")
				if lost, err := events.LastLost(r.t.Context(), r, before, original); lost > before {
					r.t.Errorf("readers would take the event for lost (%v)", err)
				}
			})
		})
	}
}
