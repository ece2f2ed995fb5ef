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

// checkNameConflict checks which process answers at this node's addresses in the static list. No
// answer is not an error, because a node may be unable to reach its own advertised addresses.
func (s *staticList) checkNameConflict(ctx context.Context) {
	if !s.isUsed() {
		return
	}
	var conflict error
	for _, addr := range s.registry.ListedAddrs() {
		checkCtx, cancel := context.WithTimeout(ctx, nameCheckTimeout)
		isSelf, err := s.links.ProbeSelf(checkCtx, addr)
		cancel()
		if err == nil && !isSelf {
			conflict = fmt.Errorf("another process serves under the name %s at its registered address %s; give each process its own name with --node", s.name, addr)
		}
	}
	before := s.registry.SetNameConflict(conflict)
	switch {
	case conflict != nil && before == nil:
		s.log.Error("this node owns no keys", "err", conflict)
	case conflict == nil && before != nil:
		s.log.Info("no other process has this node's name any more")
	}
}
