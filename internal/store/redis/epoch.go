package redis

import (
	"context"
	"fmt"
	"slices"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// epochStore keeps the epoch and the nodes' limits for message IDs.
type epochStore struct {
	database
	data *dataTracker
}

// IDLimit implements store.IDLimits.
func (s *epochStore) IDLimit(ctx context.Context) (int64, error) {
	reply, err := s.redis.read(ctx, s.keyspace.limitsName(), func(b rueidis.Builder, name string) rueidis.Completed { return b.Hvals().Key(name).Build() })
	if err != nil {
		return 0, fmt.Errorf("mid limits: %w", err)
	}
	limits, err := reply.AsIntSlice()
	if err != nil || len(limits) == 0 {
		return 0, err
	}
	s.data.raiseKnownLimit(slices.Max(limits))
	return slices.Max(limits), nil
}

// SetIDLimit implements store.IDLimits.
func (s *epochStore) SetIDLimit(ctx context.Context, node string, limit int64) error {
	s.data.raiseKnownLimit(limit)
	if _, err := s.redis.runScript(ctx, setLimitScript, []string{s.keyspace.limitsName()}, node, formatID(limit)); err != nil {
		return fmt.Errorf("mid limit of %q: %w", node, err)
	}
	return nil
}

// BeginEpoch implements store.Epochs.
//
// BeginEpoch and SetLimitIn return a new epoch only after the replicas have it. Otherwise a
// failover could bring back the previous epoch. Nodes in that epoch could then raise their ID
// limits (the highest message ID that each may assign) again. Their IDs would overlap with those
// that other nodes already assign in the new epoch.
//
// BeginEpoch also checks that enough replicas answer before it begins the epoch. An epoch that
// began without them would block all nodes: they could not enter the new epoch, and could no longer
// raise their ID limits in the previous one.
func (s *epochStore) BeginEpoch(ctx context.Context, known int64) (store.Epoch, error) {
	if s.redis.waitsForReplicas() {
		if _, err := s.replicatedEpoch(ctx); err != nil {
			return store.Epoch{}, fmt.Errorf("begin an epoch after %d: %w", known, err)
		}
	}
	reply, err := s.redis.runScript(ctx, beginEpochScript, []string{s.keyspace.limitsName(), s.keyspace.epochName()}, formatInt(known))
	if err != nil {
		return store.Epoch{}, fmt.Errorf("begin an epoch after %d: %w", known, err)
	}
	return parseEpoch(reply)
}

// SetLimitIn implements store.Epochs. If Redis has a later epoch than the caller's, SetLimitIn
// returns that epoch only after the replicas have it. Otherwise it does not wait for replicas.
func (s *epochStore) SetLimitIn(ctx context.Context, epoch int64, node string, limit int64) (store.Epoch, error) {
	s.data.raiseKnownLimit(limit)
	e, err := s.setLimitIn(ctx, epoch, node, limit)
	if err == nil && e.Number > epoch && s.redis.waitsForReplicas() {
		var replicated store.Epoch
		replicated, err = s.replicatedEpoch(ctx)
		if err == nil && replicated.Number < e.Number {
			err = fmt.Errorf("%w: epoch %d was lost", store.ErrUnavailable, e.Number)
		}
		e = replicated
	}
	if err != nil {
		return store.Epoch{}, fmt.Errorf("mid limit of %q in epoch %d: %w", node, epoch, err)
	}
	return e, nil
}

func (s *epochStore) setLimitIn(ctx context.Context, epoch int64, node string, limit int64) (store.Epoch, error) {
	reply, err := s.redis.runScript(ctx, setLimitInScript, []string{s.keyspace.limitsName(), s.keyspace.epochName()}, formatInt(epoch), node, formatID(limit))
	if err != nil {
		return store.Epoch{}, err
	}
	return parseEpoch(reply)
}

// replicatedEpoch returns the current epoch once the replicas have it, so that a failover cannot
// lose it. Its Number is 0 if no epoch has begun.
func (s *epochStore) replicatedEpoch(ctx context.Context) (store.Epoch, error) {
	reply, err := s.redis.readDurable(ctx, s.keyspace.epochName(), s.redis.B().Hmget().Key(s.keyspace.epochName()).Field("number", "floor").Build())
	if err != nil {
		return store.Epoch{}, err
	}
	return parseEpoch(reply)
}

// parseEpoch parses the number of an epoch and the lower bound of its message IDs.
func parseEpoch(reply rueidis.RedisMessage) (store.Epoch, error) {
	values, err := reply.AsIntSlice()
	if err != nil {
		return store.Epoch{}, fmt.Errorf("epoch: %w", err)
	}
	if len(values) != 2 {
		return store.Epoch{}, fmt.Errorf("epoch: Redis replied %v", values)
	}
	return store.Epoch{Number: values[0], LowerBound: values[1]}, nil
}
