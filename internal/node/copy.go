package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"gopush/internal/config"
	"gopush/internal/store"
	"gopush/internal/store/transfer"
)

// CopyStore copies all data from the store of one configuration to the store of another. No node
// may use either store.
func CopyStore(ctx context.Context, from, to *config.Config, log *slog.Logger, progress func(transfer.Phase, transfer.Counts)) (result transfer.Result, err error) {
	var none faults
	fromDriver, toDriver := newStoreDriver(from, none, log), newStoreDriver(to, none, log)
	if fromDriver.openSource == nil || toDriver.openTarget == nil {
		return result, errors.New("with store = memory, no data outlives a node: copy between pebble, redis and postgres")
	}
	source, err := fromDriver.openSource()
	if err != nil {
		return result, fmt.Errorf("open the source: %w", err)
	}
	defer source.Close()
	if err := transfer.CheckSource(ctx, source); err != nil { // Opening the target would create it.
		return result, err
	}
	target, err := toDriver.openTarget()
	if err != nil {
		return result, fmt.Errorf("open the target: %w", err)
	}
	result, err = transfer.Copy(ctx, source, target, transfer.Config{Progress: progress, Limit: storedLimit(to)})
	if errors.Is(err, transfer.ErrNotEmpty) {
		err = fmt.Errorf("%w (a node writes data as soon as it starts); %s", err, toDriver.howToEmpty)
	}
	return result, errors.Join(err, target.Close())
}

// storedLimit returns a function that says how many messages of a key a node with cfg keeps.
func storedLimit(cfg *config.Config) func(key string) int {
	namespaces := cfg.NamespaceTable(eventNamespaces(cfg)...)
	return func(key string) int {
		return (&store.Entry{MaxStored: namespaces.For(key).MaxStored}).Limit(cfg.MaxStoredPerKey)
	}
}

// unfinishedCopyError matches ErrIncompatible, because neither waiting nor a restart helps.
type unfinishedCopyError struct{ error }

func (unfinishedCopyError) Is(target error) bool { return target == ErrIncompatible }

// checkNoUnfinishedCopy returns an error if gopush copy-store has not finished writing to s.
func checkNoUnfinishedCopy(ctx context.Context, s store.Items) error {
	err := transfer.CheckFinished(ctx, s)
	if errors.Is(err, transfer.ErrUnfinished) {
		return unfinishedCopyError{err}
	}
	return err
}

// DescribeStore names the store of cfg for an operator, without secrets.
func DescribeStore(cfg *config.Config) string { return newStoreDriver(cfg, faults{}, nil).description }
