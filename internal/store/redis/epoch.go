package redis

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

func (s *Store) limitsName() string { return s.cfg.Prefix + "midlimits" }

// IDLimit implements store.IDLimits.
func (s *Store) IDLimit(ctx context.Context) (int64, error) {
	reply, err := s.read(ctx, s.limitsName(), func(b rueidis.Builder, name string) rueidis.Completed { return b.Hvals().Key(name).Build() })
	if err != nil {
		return 0, fmt.Errorf("mid limits: %w", err)
	}
	limits, err := reply.AsIntSlice()
	if err != nil || len(limits) == 0 {
		return 0, err
	}
	s.raiseKnownLimit(slices.Max(limits))
	return slices.Max(limits), nil
}

// SetIDLimit implements store.IDLimits.
func (s *Store) SetIDLimit(ctx context.Context, node string, limit int64) error {
	s.raiseKnownLimit(limit)
	if _, err := s.runScript(ctx, setLimitScript, []string{s.limitsName()}, node, formatID(limit)); err != nil {
		return fmt.Errorf("mid limit of %q: %w", node, err)
	}
	return nil
}

// epochName returns the Redis key that holds the current epoch. It shares a slot with the nodes' ID
// limits (the highest message ID that each node may assign). One script can therefore read the
// limits and begin an epoch above them, while no node can raise its limit.
func (s *Store) epochName() string { return s.cfg.Prefix + "epoch{" + s.limitsName() + "}" }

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
func (s *Store) BeginEpoch(ctx context.Context, known int64) (store.Epoch, error) {
	if s.cfg.WaitReplicas > 0 {
		if _, err := s.replicatedEpoch(ctx); err != nil {
			return store.Epoch{}, fmt.Errorf("begin an epoch after %d: %w", known, err)
		}
	}
	reply, err := s.runScript(ctx, beginEpochScript, []string{s.limitsName(), s.epochName()}, strconv.FormatInt(known, 10))
	if err != nil {
		return store.Epoch{}, fmt.Errorf("begin an epoch after %d: %w", known, err)
	}
	return parseEpoch(reply)
}

// SetLimitIn implements store.Epochs. If Redis has a later epoch than the caller's, SetLimitIn
// returns that epoch only after the replicas have it. Otherwise it does not wait for replicas.
func (s *Store) SetLimitIn(ctx context.Context, epoch int64, node string, limit int64) (store.Epoch, error) {
	s.raiseKnownLimit(limit)
	e, err := s.setLimitIn(ctx, epoch, node, limit)
	if err == nil && e.Number > epoch && s.cfg.WaitReplicas > 0 {
		var replicated store.Epoch
		if replicated, err = s.replicatedEpoch(ctx); err == nil && replicated.Number < e.Number {
			err = fmt.Errorf("%w: epoch %d was lost", store.ErrUnavailable, e.Number)
		}
		e = replicated
	}
	if err != nil {
		return store.Epoch{}, fmt.Errorf("mid limit of %q in epoch %d: %w", node, epoch, err)
	}
	return e, nil
}

func (s *Store) setLimitIn(ctx context.Context, epoch int64, node string, limit int64) (store.Epoch, error) {
	reply, err := s.runScript(ctx, setLimitInScript, []string{s.limitsName(), s.epochName()}, strconv.FormatInt(epoch, 10), node, formatID(limit))
	if err != nil {
		return store.Epoch{}, err
	}
	return parseEpoch(reply)
}

// replicatedEpoch returns the current epoch once the replicas have it, so that a failover cannot
// lose it. Its Number is 0 if no epoch has begun.
func (s *Store) replicatedEpoch(ctx context.Context) (store.Epoch, error) {
	reply, err := s.readDurable(ctx, s.epochName(), s.client.B().Hmget().Key(s.epochName()).Field("number", "floor").Build())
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

// ClaimKey implements store.Epochs.
func (s *Store) ClaimKey(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	r := s.ClaimKeyBatch(ctx, []store.Claim{{Key: key, Owner: owner}})[0]
	return r.Value, r.Err
}

// parseClaimReply parses the reply of own.lua.
func parseClaimReply(reply rueidis.RedisMessage) (store.Info, error) {
	values, err := reply.AsIntSlice()
	if err != nil {
		return store.Info{}, err
	}
	if err := parseOwnerRefusal(values); err != nil {
		return store.Info{}, err
	}
	return parseInfo(reply)
}

// parseOwnerRefusal returns a *store.OwnedError if a script replied that the key is registered to
// another owner. For any other reply it returns nil.
func parseOwnerRefusal(values []int64) error {
	if len(values) == 2 && values[0] == -1 {
		return &store.OwnedError{Epoch: values[1]}
	}
	return nil
}

// formatOwner formats o for the scripts. A nil owner is the empty string.
func formatOwner(o *store.Owner) string {
	if o == nil {
		return ""
	}
	return strconv.FormatInt(o.Epoch, 10) + " " + o.Name + " " + strconv.FormatInt(o.Generation, 10)
}
