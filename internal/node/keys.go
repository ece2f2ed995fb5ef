package node

import (
	"context"
	"errors"

	"gopush/internal/channel"
	"gopush/internal/feature/deletions"
	"gopush/internal/feature/notify/send"
	"gopush/internal/feature/schedule"
	"gopush/internal/feature/streams"
	"gopush/internal/feature/versions"
	"gopush/internal/message"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/web"
)

// keyOwners passes each operation to the node that owns the key, without involving any feature. The
// hub implements it for one node, and the cluster for all nodes.
type keyOwners interface {
	command.Keys
	web.Keys
}

// keyService is how backends and clients access keys. Its methods are the operations in which
// features take part, and all other operations go directly to the owners.
type keyService struct {
	keyOwners
	hub       *channel.Hub
	schedules *schedule.Service // set by tieCycles
	versions  *versions.Service
	streams   *streams.Service
	// onDelete tells the subscribers and phones of a key about deleted messages.
	onDelete func(key string, ids ...int64)
	// unreachable returns the other nodes that use the store. It is nil in a cluster.
	unreachable func(ctx context.Context) []string
}

func (n *core) newKeyService(versions *versions.Service, streams *streams.Service, deletions *deletions.Service, sender *send.Service) *keyService {
	k := &keyService{keyOwners: n.owners, hub: n.hub, versions: versions, streams: streams}
	k.onDelete = func(key string, ids ...int64) {
		deletions.Report(key, ids...)
		sender.UpdateBadges(key)
	}
	if n.member == nil {
		k.unreachable = n.unreachable
	}
	return k
}

// Publish keeps the scheduled pushes until they are due, and passes the others to publishNow.
func (k *keyService) Publish(ctx context.Context, pushes []message.Push) []message.Result {
	return k.schedules.Publish(ctx, pushes)
}

// publishNow applies pushes that are due. They may replace or edit messages.
func (k *keyService) publishNow(ctx context.Context, pushes []message.Push) []message.Result {
	return k.versions.Publish(ctx, k.keyOwners, pushes)
}

// Delete deletes the messages that have a version with one of the IDs. Without IDs, it deletes the
// whole key, which may be a stream.
func (k *keyService) Delete(ctx context.Context, key string, ids ...int64) (deleted int, err error) {
	if len(ids) > 0 {
		deleted, err = k.versions.Delete(ctx, key, ids...)
	} else {
		deleted, err = k.streams.DeleteMessages(ctx, k.hub, key)
		if err == nil {
			err = k.versions.ForgetKey(ctx, key)
		}
	}
	k.report(key, ids, deleted, err)
	return deleted, err
}

// DeleteKeys deletes whole keys, which may be streams.
func (k *keyService) DeleteKeys(ctx context.Context, keys []string) (int, error) {
	existed, err := k.streams.DeleteKeys(ctx, k.hub, keys)
	for _, key := range keys {
		k.report(key, nil, existed, err)
	}
	if err != nil {
		return existed, err
	}
	return existed, k.versions.ForgetKeys(ctx, keys)
}

// Trim removes the oldest messages of a key.
func (k *keyService) Trim(ctx context.Context, key string, keep int, minID int64) (int, error) {
	deleted, err := k.hub.Trim(ctx, key, keep, minID)
	k.report(key, nil, deleted, err)
	return deleted, err
}

// report reports a deletion, unless its results show that it had no effect.
func (k *keyService) report(key string, ids []int64, deleted int, err error) {
	switch {
	case err == nil && deleted > 0:
		k.onDelete(key, ids...)
	// The messages may be gone although the call has failed, and a repeated call would then delete
	// nothing. A notice without IDs makes the clients check which messages remain.
	case err != nil && !errors.Is(err, message.ErrStream):
		k.onDelete(key)
	}
}

// Kick closes the subscribers of a key. A node without a cluster reports the other nodes that use
// its store as missing.
func (k *keyService) Kick(ctx context.Context, key string, tags ...uint64) (int, error) {
	closed, err := k.keyOwners.Kick(ctx, key, tags...)
	if err != nil || k.unreachable == nil {
		return closed, err
	}
	if missing := k.unreachable(ctx); len(missing) > 0 {
		return closed, message.MissingNodes(missing)
	}
	return closed, nil
}

// redisKeys is the keyService as Redis commands see it.
type redisKeys struct{ *keyService }

// Delete deletes only the entries that XDEL names. A worker deletes the entry that it has handled,
// and must still get a version that has replaced that entry meanwhile.
func (k redisKeys) Delete(ctx context.Context, key string, ids ...int64) (int, error) {
	deleted, err := k.versions.DeleteExactly(ctx, key, ids...)
	k.report(key, ids, deleted, err)
	return deleted, err
}
