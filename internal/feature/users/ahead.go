package users

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// If the clock of a backend is ahead, its tokens seem to be issued after a revocation that actually
// follows them. Revoking the near future as a whole would also refuse the tokens that a backend
// issues right after the revocation. So the nodes note the future seconds of the tokens that they
// accept, and a revocation lists those of its user.

// aheadSet has an item for each such second of each user. Its name is the user, userSeparator and
// the second.
const aheadSet = "users:ahead"

// noteIfAhead notes the second of an accepted token if it lies in the future.
func (s *Service) noteIfAhead(user string, issuedAt int64) {
	if issuedAt > s.cfg.Now().Unix() {
		name := user + userSeparator + secondName(issuedAt)
		s.notes.add(store.Item{Set: aheadSet, Name: name, Expires: time.Unix(issuedAt, 0).Add(syncOverlap)})
	}
}

// findAhead returns the seconds in which tokens of user were issued that a node has accepted. It
// may leave out those in the past. It also returns the nodes that did not answer.
func (s *Service) findAhead(ctx context.Context, user string) (seconds []int64, missing []string, err error) {
	// Ask the nodes before the store, so that a second that is saved in between is not missed.
	if seconds, missing, err = s.aheadCommand.Apply(ctx, user); err != nil {
		return nil, nil, err
	}
	prefix := user + userSeparator
	items, err := timed.Items(s.cfg.Store, s.cfg.StoreTimeout).ListItems(ctx, aheadSet, prefix, prefix+userSeparator, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("read the times of accepted tokens: %w", err)
	}
	return appendSeconds(seconds, prefix, items), missing, nil
}

// findLocalAhead returns the seconds of user that this node has not saved yet. It adds those of the
// user's connections, because this node's clock may be ahead of the clock of the revoking node.
func (s *Service) findLocalAhead(ctx context.Context, user string) ([]int64, error) {
	prefix := user + userSeparator
	unsaved := s.notes.find(func(item *store.Item) bool { return item.Set == aheadSet && strings.HasPrefix(item.Name, prefix) })
	seconds := appendSeconds(nil, prefix, unsaved)
	err := s.gateway.VisitUser(ctx, user, func(c gateway.Session) { seconds = append(seconds, c.Identity().IssuedAt) })
	return slices.Compact(slices.Sorted(slices.Values(seconds))), err
}

func appendSeconds(seconds []int64, prefix string, items []store.Item) []int64 {
	for i := range items {
		if name := strings.TrimPrefix(items[i].Name, prefix); len(name) == secondBytes {
			seconds = append(seconds, parseSecondName(name))
		}
	}
	return seconds
}
