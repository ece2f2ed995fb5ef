package notices

import (
	"context"
	"time"

	"gopush/internal/base/sleep"
)

const (
	// timePerList spreads the reloads, so that the pages of a cluster load 250 lists per second.
	timePerList = 4 * time.Millisecond
	// maxListsPerPause limits the pause after one connection, so that a client with very many
	// subscriptions cannot delay the other clients.
	maxListsPerPause = 25
	// minRest is the shortest time between two passes over the connections.
	minRest = time.Second
)

// ReloadLocal records that clients of this node have missed a notice, so that they reload. It does
// not block. All calls during one pass over the connections cause only one further pass.
func (s *Service) ReloadLocal() {
	select {
	case s.needsReload <- struct{}{}:
	default:
	}
}

func (s *Service) reloadOnDemand(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-s.needsReload:
		case <-ctx.Done():
			return
		}

		// After a crash, all nodes reload at once, and read from the same store.
		pause := timePerList * time.Duration(len(s.nodes.Others())+1)
		began := time.Now()
		for lists := range s.pages(ctx) {
			if sleep.For(ctx, time.Duration(min(lists, maxListsPerPause))*pause) != nil {
				return
			}
		}
		// Resting for as long as the pass took halves the load of a link that keeps breaking.
		sleep.For(ctx, max(time.Since(began), minRest))
	}
}
