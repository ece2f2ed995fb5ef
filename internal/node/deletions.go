package node

import (
	"context"
	"errors"

	"gopush/internal/message"
)

// openDeletions makes n.keys and n.streams report the messages that backends delete. Call it after
// openStreams, whose deletions would otherwise bypass it, and before the protocols get n.keys.
func (n *Node) openDeletions() {
	s := n.deletions
	s.RegisterMetrics(n.metrics)
	n.tasks = append(n.tasks, s.Run)
	n.keys = reportingKeys{keysWithVersions{n.keys, n.versions}, func(key string, ids ...int64) {
		s.Report(key, ids...)
		n.webPush.UpdateBadges(key)
	}}
	n.streams.OnDelete(s.Report)
}

// reportingKeys is a keyService that reports deletions to the subscribers and phones of their keys.
type reportingKeys struct {
	keyService
	onDelete func(key string, ids ...int64)
}

// Delete implements keyService.
func (k reportingKeys) Delete(ctx context.Context, key string, ids ...int64) (int, error) {
	deleted, err := k.keyService.Delete(ctx, key, ids...)
	k.report(key, ids, deleted, err)
	return deleted, err
}

// Trim implements keyService.
func (k reportingKeys) Trim(ctx context.Context, key string, keep int, minID int64) (int, error) {
	deleted, err := k.keyService.Trim(ctx, key, keep, minID)
	k.report(key, nil, deleted, err)
	return deleted, err
}

// DeleteKeys implements keyService.
func (k reportingKeys) DeleteKeys(ctx context.Context, keys []string) (int, error) {
	existed, err := k.keyService.DeleteKeys(ctx, keys)
	for _, key := range keys {
		k.report(key, nil, existed, err)
	}
	return existed, err
}

// report reports a deletion, unless its results show that it had no effect.
func (k reportingKeys) report(key string, ids []int64, deleted int, err error) {
	switch {
	case err == nil && deleted > 0:
		k.onDelete(key, ids...)
	// The messages may be gone although the call has failed, and a repeated call would then delete
	// nothing. A notice without IDs makes the clients find out.
	case err != nil && !errors.Is(err, message.ErrStream):
		k.onDelete(key)
	}
}
