package cluster

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/base/sleep"
)

const (
	nameCheckInterval = 5 * time.Second // interval of checks for another process with this name
	nameCheckTimeout  = time.Second     // timeout for checking one address
)

// watchNameConflict periodically checks whether another process uses this node's name. It does so
// only for a static list; other registries check names themselves.
func (s *staticList) watchNameConflict(ctx context.Context) {
	for range sleep.Ticks(ctx, nameCheckInterval) {
		s.checkNameConflict(ctx)
	}
}

// checkNameConflict tells the registry whether another process has this node's name, and logs each
// change.
func (s *staticList) checkNameConflict(ctx context.Context) {
	if !s.isUsed() {
		return
	}
	conflict := s.probeOwnAddresses(ctx)
	before := s.registry.SetNameConflict(conflict)
	switch {
	case conflict != nil && before == nil:
		s.log.Error("this node owns no keys", "err", conflict)
	case conflict == nil && before != nil:
		s.log.Info("no other process has this node's name any more")
	}
}

// probeOwnAddresses returns an error if another process answers at one of this node's addresses in
// the static list. No answer is not an error, because a node may be unable to reach its own
// advertised addresses.
func (s *staticList) probeOwnAddresses(ctx context.Context) (conflict error) {
	for _, addr := range s.registry.ListedAddrs() {
		probeCtx, cancel := context.WithTimeout(ctx, nameCheckTimeout)
		isSelf, err := s.links.ProbeSelf(probeCtx, addr)
		cancel()
		if err == nil && !isSelf {
			conflict = fmt.Errorf("another process serves under the name %s at its registered address %s; give each process its own name with --node", s.name, addr)
		}
	}
	return conflict
}
