package positions

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/message"
	"gopush/internal/store"
)

// A temporary device, such as a web page, needs no user or token, and never returns once it has
// ended. Its positions differ from others:
//
//   - They start at the present, because the device must not read earlier messages.
//   - They are in sets of their own, so receipts, wake-ups and the limits of users do not see them.
//   - They have their own lifetime, and are charged to the client's address.
//   - None is forgotten to make room, because its device would look new and skip messages.

const (
	temporarySetPrefix = "receipts:temporary:" // followed by the key; an item's name is the device
	// temporaryRenewal is the age at which a position is renewed when its device subscribes.
	temporaryRenewal = time.Hour
)

func newTemporaryItem(at slot, id int64, now time.Time) store.Item {
	return store.Item{Set: temporarySetPrefix + at.key, Name: at.holder.Device, Version: id, Expires: now.Add(at.holder.Temporary.Keep)}
}

// temporaryPosition implements Position for a temporary device.
func (s *Service) temporaryPosition(ctx context.Context, at slot) (int64, error) {
	s.flusher.flushIfResponsive(ctx)
	unwritten, fresh := s.writer.lookup(at), newTemporaryItem(at, 0, s.cfg.Now())
	found, err := s.cfg.Store.GetItems(ctx, fresh.Set, []string{fresh.Name})
	switch {
	case err != nil:
		return 0, fmt.Errorf("read a position: %w", err)
	case found[0] == nil && unwritten.id == 0:
		return s.createTemporary(ctx, at)
	case found[0] == nil:
		return unwritten.id, nil
	case fresh.Expires.Sub(found[0].Expires) > temporaryRenewal:
		s.writer.add(at, position{id: found[0].Version}, renewal)
	}
	return max(found[0].Version, unwritten.id), nil
}

// createTemporary saves the first position of a temporary device, and returns it. The position must
// be durable before the subscription is confirmed, or a crash would leave a silent gap.
func (s *Service) createTemporary(ctx context.Context, at slot) (int64, error) {
	isLost, err := s.mayHaveLostPosition(ctx, at)
	if err != nil {
		return 0, fmt.Errorf("look for a loss of data: %w", err)
	}
	start, err := s.cfg.StartOfDevice(ctx, at.key)
	if err != nil {
		return 0, fmt.Errorf("read the last ID: %w", err)
	}
	// A full store must not keep clients from new messages. A device that cannot have a position
	// gets a gap notice each time that it subscribes.
	if s.cfg.Quota.Check(at.payer(), quota.Positions) != nil {
		s.stats.dropped.Add(1)
		return start, message.ErrPositionUnsaved
	}
	item := newTemporaryItem(at, start, s.cfg.Now())
	s.cfg.Quota.Charge(at.payer(), quota.Item(quota.Positions, at.key, &item))
	s.stats.registered.Add(1)
	if isLost {
		// The position is saved when the client acknowledges the gap notice, which may not arrive.
		return start, message.ErrPositionLost
	}
	if item, _, err = s.cfg.Store.CreateItem(ctx, item); err != nil {
		return 0, fmt.Errorf("save a position: %w", err)
	}
	return item.Version, message.ErrPositionNew
}

// mayHaveLostPosition reports whether a device without a position may have had one. That is so if
// the device is older than the lifetime of a position, the prefix of its app, or the store's record
// of the key. If the age of the device is unknown, only a recent loss counts, or no device could
// ever be new.
//
// The PostgreSQL store dates a loss some seconds ahead, so a device that is created in those
// seconds also counts as older than the record.
func (s *Service) mayHaveLostPosition(ctx context.Context, at slot) (bool, error) {
	if checker, ok := s.cfg.Store.(store.LossChecker); ok {
		if err := checker.CheckForLoss(ctx); err != nil {
			return false, err
		}
	}
	created, isKnown := message.CreationOfDevice(at.holder.Device)
	switch age := s.cfg.Now().Sub(created); {
	case !isKnown || age < 0:
		return s.cfg.HasRecentLoss(), nil
	case age >= at.holder.Temporary.Keep:
		return true, nil
	}
	// A full store cannot save the prefix, but must not keep clients from new messages.
	if changed, err := s.prefixChanged(ctx, at.key); err != nil || created.Before(changed) {
		return true, nil
	}
	info, err := s.cfg.Store.Info(ctx, at.key)
	// The key's record may come from a backup, or from before any node had noticed the loss.
	loss := max(info.Since, s.lastLoss())
	// A restore dates its loss some seconds ahead, but cannot affect a device that is younger than
	// the node that has started from it.
	if loss <= s.lossAtStart && created.After(s.started) {
		return false, err
	}
	return message.IDAt(created) < loss, err
}

// lastLoss returns the message ID at which the store was created or has last lost data, or 0.
func (s *Service) lastLoss() int64 {
	return store.Created(s.cfg.Store)
}

// ForgetTemporary deletes the position of a temporary device that has unsubscribed from key.
func (s *Service) ForgetTemporary(ctx context.Context, key string, h message.Holder) (err error) {
	at := slot{key, h}
	if s.writer.lookup(at).id != 0 {
		err = s.writer.flush(ctx) // A later write would restore the position.
	}
	return errors.Join(err, s.cfg.Store.DeleteItems(ctx, []store.Item{newTemporaryItem(at, store.AnyVersion, s.cfg.Now())}))
}

// EraseTemporary deletes the positions of all temporary devices in a key that is being erased.
func (s *Service) EraseTemporary(ctx context.Context, key string) error {
	for {
		items, err := s.cfg.Store.ListItems(ctx, temporarySetPrefix+key, "", "", batchSize)
		if err != nil || len(items) == 0 {
			return err
		}
		if err := s.cfg.Store.DeleteItems(ctx, items); err != nil {
			return err
		}
	}
}

// Flush returns when the positions that this node has accepted before the call are in the store.
func (s *Service) Flush(ctx context.Context) error { return s.writer.flush(ctx) }
