package etcd

import (
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"gopush/internal/cluster/registry"
)

// registerAndRead writes or removes this process's etcd key as requested by Join or Leave, and then
// returns the etcd keys of all nodes. It reads again after each change, until a read shows the
// requested state or a request fails.
func (s *session) registerAndRead(ctx context.Context) ([]entry, error) {
	for {
		keys, err := s.read(ctx)
		if err != nil {
			return nil, err
		}
		s.startWatch()
		changed, err := s.applyRegistration(ctx, keys)
		if err != nil || !changed {
			return keys, err
		}
	}
}

// applyRegistration takes one step towards writing or removing this process's etcd key, as
// requested by Join or Leave. It reports whether it changed anything, in which case the caller must
// read the keys again.
func (s *session) applyRegistration(ctx context.Context, keys []entry) (changed bool, err error) {
	request := s.r.registration.Pending()
	switch request.Action {
	case registry.None:
		return false, nil
	case registry.Add:
		changed, err = s.ensureKey(ctx, keys, request.Record)
	case registry.Remove:
		changed, err = s.removeKey(ctx, keys)
	}
	if err == nil && !changed { // The keys that were read are as requested.
		s.r.registration.MarkApplied(request)
	}
	return changed, err
}

// ensureKey writes this process's etcd key, unless the key already exists with the current lease.
// If the key exists with an old lease, it is attached to the new lease instead of being created
// again. It thus keeps its position in the creation order, and other nodes never see it disappear
// unless etcd has expired the old lease.
func (s *session) ensureKey(ctx context.Context, keys []entry, data []byte) (changed bool, err error) {
	if s.lease == clientv3.NoLease {
		if err := s.grantLease(ctx); err != nil {
			return false, err
		}
	}
	isCurrent := func(e entry) bool { return e.key == s.r.key && e.lease == int64(s.lease) }
	if slices.ContainsFunc(keys, isCurrent) {
		return false, nil
	}

	ctx, cancel := context.WithTimeout(ctx, s.requestTimeout())
	defer cancel()
	_, err = s.r.client.Put(ctx, s.r.key, string(data), clientv3.WithLease(s.lease))
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		s.lease = clientv3.NoLease // The lease has expired, so the next step requests another one.
		return true, nil
	}
	return true, err
}

// removeKey removes this process's etcd key by revoking its lease. Unlike a deletion, this also
// makes a delayed write of the etcd key fail, so the etcd key cannot reappear.
func (s *session) removeKey(ctx context.Context, keys []entry) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.requestTimeout())
	defer cancel()
	if s.lease != clientv3.NoLease {
		if _, err := s.r.client.Revoke(ctx, s.lease); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return false, err
		}
		s.lease = clientv3.NoLease
		return true, nil
	}

	// This process has no lease, so a key of its own is left over from an earlier lease.
	if !slices.ContainsFunc(keys, func(e entry) bool { return e.key == s.r.key }) {
		return false, nil
	}
	_, err = s.r.client.Delete(ctx, s.r.key)
	return true, err
}
