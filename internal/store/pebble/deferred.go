package pebble

import (
	"context"
	"errors"
	"fmt"

	"gopush/internal/store"
)

// A deferral is a series of writes that wait for one fsync at their end. They are ordinary commits,
// so the journal has them in order, and a power failure can only cut off the end of the series.
type deferral struct {
	// in is the instance that has got the writes, or nil before the first. It is guarded by
	// committer.commitLock.
	in *instance
}

type deferralKey struct{}

var errReopened = errors.New("the store was reopened, and may have lost the preceding writes")

// DeferSync implements store.SyncDeferrer.
func (s *Store) DeferSync(ctx context.Context) (_ context.Context, sync func(context.Context) error) {
	d := new(deferral)
	return context.WithValue(ctx, deferralKey{}, d), func(ctx context.Context) error {
		if err := s.commits.do(ctx, &op{entries: 1, apply: d.join}); err != nil {
			// The cause is not wrapped, because it may be ErrUnavailable.
			return fmt.Errorf("%w: sync earlier writes: %v", store.ErrUnknown, err)
		}
		return nil
	}
}

// join makes c a part of the series. It fails if the earlier parts may have been lost.
func (d *deferral) join(c *commit) error {
	if d.in != nil && d.in != c.in {
		return errReopened
	}
	d.in = c.in
	return nil
}

// deferSync adds o to the deferral of ctx, if there is one.
func deferSync(ctx context.Context, o *op) {
	d, ok := ctx.Value(deferralKey{}).(*deferral)
	if !ok {
		return
	}
	apply := o.apply
	o.isDeferred = true
	o.apply = func(c *commit) error {
		if err := d.join(c); err != nil {
			return err
		}
		return apply(c)
	}
}
