package streams

// After a failover, the old Redis master can still answer reads for a moment. ErrOffset and
// ErrNotFound make a client give up, and after ErrNotFound the Scheduler no longer checks the
// stream for expiry. So a durable read confirms that a chunk or a key is missing. If the store
// waits for replicas, the old master cannot complete that read. The expiry of a stream is not
// confirmed in this way. If the store does not wait for its replicas, only a missing chunk is read
// again.

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"gopush/internal/store"
)

var errStaleRead = fmt.Errorf("%w: a server with outdated data has answered", store.ErrUnavailable)

// isAsynchronous reports whether the store can have replicas but does not wait for them. An old
// master then answers durable reads too, so a second read guarantees nothing.
func (s *Service) isAsynchronous() bool {
	replicated, ok := s.cfg.Store.(store.Replicated)
	return ok && !replicated.WaitsForReplicas()
}

// confirmStored waits until a failover cannot lose the message with the given ID, which an earlier
// read has found. Waiting for the replicas is not enough: an old master may have answered that read
// with an append that no other server has, and the wait would then succeed on the new master.
func (s *Service) confirmStored(ctx context.Context, key string, id int64) error {
	replicated, ok := s.cfg.Store.(interface {
		store.Replicated
		store.DurableReader
	})
	if !ok || !replicated.WaitsForReplicas() {
		return nil
	}
	found, err := replicated.RangeDurable(ctx, key, id, 1)
	if err == nil && (len(found) == 0 || found[0].ID != id) {
		return errStaleRead
	}
	return err
}

// confirmMissing returns nil if a durable read does not find the chunk with the given ID either.
// It reads even from an asynchronous store: the read may reach the new master, and it is rare.
func (s *Service) confirmMissing(ctx context.Context, key string, id int64) error {
	durable, ok := s.cfg.Store.(store.DurableReader)
	if !ok || id <= 0 {
		return nil
	}
	found, err := durable.RangeDurable(ctx, key, id, 1)
	if len(found) > 0 && found[0].ID == id && !found[0].IsControl() {
		return errStaleRead
	}
	return err
}

// confirmEmpty returns nil if a durable read finds no message of key, and errStaleRead if it does.
func (s *Service) confirmEmpty(ctx context.Context, key string) error {
	durable, ok := s.cfg.Store.(store.DurableReader)
	if !ok || s.isAsynchronous() {
		return nil
	}
	found, err := durable.RangeDurable(ctx, key, 0, 1)
	if len(found) > 0 {
		return errStaleRead
	}
	return err
}

// newestConfirmed returns the record in the newest message of key. Unlike newest, it fails with
// ErrNotFound only if confirmEmpty agrees.
func (s *Service) newestConfirmed(ctx context.Context, key string) (r record, id int64, err error) {
	if r, id, err = s.newest(ctx, key, math.MaxInt64); err != ErrNotFound {
		return r, id, err
	}
	if err := s.confirmEmpty(ctx, key); err != errStaleRead {
		return r, 0, cmp.Or(err, ErrNotFound)
	}
	// The stream may simply have been created between the two reads.
	if r, id, err = s.newest(ctx, key, math.MaxInt64); err == ErrNotFound {
		err = errStaleRead
	}
	return r, id, err
}

// loadConfirmed is like load, but loads a missing key again if a durable read finds messages. A
// request to create the stream needs no such read, because the store checks that the key is new.
func (s *Service) loadConfirmed(ctx context.Context, key string, q *request) (snapshot, error) {
	loaded, err := s.load(ctx, key)
	if err != nil || loaded.condition != absent || q.op == opCreate {
		return loaded, err
	}
	if err := s.confirmEmpty(ctx, key); err != errStaleRead {
		return loaded, err
	}
	return s.load(ctx, key)
}
