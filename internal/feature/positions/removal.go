package positions

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/store"
)

// Deleting positions is not enough to remove a user, because any node may be about to write them
// again. So the nodes are stopped from that first:
//
//	1. The removal is logged in the store, for nodes that are away (removal_log.go).
//	2. Every node stops the pongs of the user's subscriptions from acknowledging, waits for the
//	   operations in progress (holds.go), and discards the positions that wait to be written.
//	3. The positions are deleted.

// A removal selects positions. Nodes send it to each other as JSON.
type removal struct {
	Key  string `json:"key,omitempty"`  // empty for all keys
	User string `json:"user,omitempty"` // empty for all users and tokens
	Time int64  `json:"time"`           // in Unix microseconds
}

func (r removal) includes(at slot) bool {
	return (r.Key == "" || r.Key == at.key) && (r.User == "" || r.User == at.holder.User)
}

// Removed is the result of Service.Remove.
type Removed struct {
	Deleted        int `json:"deleted"` // number of positions
	DeletedWebPush int `json:"deleted_webpush,omitempty"`
	// Missing lists the nodes that did not answer. They may write positions again.
	Missing []string `json:"missing,omitempty"`
}

// Remove removes the positions and the Web Push subscriptions of user in key, or all those of key
// if user is empty. Repeating it is safe.
func (s *Service) Remove(ctx context.Context, key, user string) (done Removed, err error) {
	// Write the waiting positions, so that they are counted. Ignore the error: a full store refuses
	// writes, but still allows the deletions below.
	_ = s.Sync(ctx)
	if done.Missing, err = s.stopWrites(ctx, key, user); err != nil {
		return Removed{}, err
	}
	// A user with a Web Push subscription would still be woken, and would get the key's messages.
	if done.DeletedWebPush, err = s.cfg.Devices.RemoveFromKey(ctx, key, user); err != nil {
		return Removed{}, err
	}
	done.Deleted, err = s.Forget(ctx, key, user)
	return done, err
}

// Erase removes the positions of user in all keys, and returns their number and the nodes that did
// not answer. If it fails, a repeated call continues with the remaining keys.
func (s *Service) Erase(ctx context.Context, user string) (deleted int, missing []string, err error) {
	if missing, err = s.stopWrites(ctx, "", user); err != nil {
		return 0, nil, err
	}
	index, err := s.listKeysAndMutes(ctx, user)
	if err != nil {
		return 0, nil, err
	}
	var count atomic.Int64
	for page := range slices.Chunk(index, batchSize) {
		keys := distinctNames(page)
		err := parallel.Each(len(keys), maxStoreCalls, func(i int) error {
			n, err := s.Forget(ctx, keys[i], user)
			count.Add(int64(n))
			return err
		})
		if err == nil {
			err = s.cfg.Store.DeleteItems(ctx, page)
		}
		if err != nil {
			return 0, nil, fmt.Errorf("delete positions: %w", err)
		}
	}
	return int(count.Load()), missing, nil
}

// KeysOf returns the keys in which user has positions or mutes, and some in which the user had
// them.
func (s *Service) KeysOf(ctx context.Context, user string) ([]string, error) {
	index, err := s.listKeysAndMutes(ctx, user)
	return distinctNames(index), err
}

func distinctNames(index []store.Item) []string {
	keys := make([]string, len(index))
	for i := range index {
		keys[i] = index[i].Name
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// KeptUntil returns a time at which all present positions of user have expired, unless they are
// used again.
func (s *Service) KeptUntil(ctx context.Context, user string) (time.Time, error) {
	// Positions live longer than Limits.Keep if that setting has been lowered; see also lasting.go.
	until := s.cfg.Now().Add(s.cfg.keep() + checkPeriod)
	index, err := s.listKeysAndMutes(ctx, user)
	for i := range index {
		if index[i].Expires.After(until) {
			until = index[i].Expires
		}
	}
	return until, err
}

// stopWrites takes the first two steps of a removal, and returns the nodes that did not answer.
func (s *Service) stopWrites(ctx context.Context, key, user string) (missing []string, err error) {
	r := removal{Key: key, User: user, Time: s.cfg.Now().UnixMicro()}
	if err := s.removalLog.append(store.WithReserve(ctx), r); err != nil {
		return nil, err
	}
	_, missing, err = s.removalCommand.Apply(ctx, r)
	return missing, err
}

// stopLocalWrites returns when this node will write no position that r includes, unless a client
// subscribes or acknowledges anew.
func (s *Service) stopLocalWrites(ctx context.Context, r removal) ([]struct{}, error) {
	if err := s.detach(ctx, r); err != nil {
		return nil, err
	}
	if err := s.holds.await(ctx, r); err != nil {
		return nil, err
	}
	if writing := s.writer.discard(r); writing != nil {
		if err := awaitClose(ctx, writing); err != nil {
			return nil, err
		}
		s.writer.discard(r) // The write has marked its positions as stored.
	}
	s.removalLog.markApplied(r)
	return nil, nil
}

// applyMissed applies a removal that this node has found in the log. It waits for no operation,
// because such an operation may be its caller.
func (s *Service) applyMissed(ctx context.Context, r removal) error {
	defer s.writer.discard(r)
	return s.detach(ctx, r)
}

func (s *Service) detach(ctx context.Context, r removal) error {
	if r.User == "" || s.cfg.Detach == nil {
		return nil
	}
	return s.cfg.Detach(ctx, r.Key, r.User)
}

// CatchUp applies the removals that this node has missed because it was frozen or cut off. It reads
// the store only if the last read began more than a second ago.
func (s *Service) CatchUp(ctx context.Context) error {
	return s.removalLog.catchUp(ctx)
}
