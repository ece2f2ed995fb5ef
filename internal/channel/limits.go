package channel

import (
	"fmt"
	"sync/atomic"

	"gopush/internal/message"
)

// limits contains the settings against which pushes and subscribers are checked. The atomic fields
// may be reloaded while the hub runs.
type limits struct {
	reservedKey string                            // Config.ReservedKey; never changes
	checkKey    func(key string) (Counter, error) // Config.CheckKey; never changes

	maxKeyBytes     atomic.Int64 // the setting max_key_bytes
	maxMessageBytes atomic.Int64 // the setting max_message_bytes
	maxSubscribers  atomic.Int64 // the setting max_subscribers_per_key; 0 means no limit
}

// SetLimits changes the limits for keys, messages and subscribers while the hub runs. A
// maxSubscribersPerKey of 0 means no limit.
func (h *Hub) SetLimits(maxKeyBytes, maxMessageBytes, maxSubscribersPerKey int) {
	h.limits.maxKeyBytes.Store(int64(maxKeyBytes))
	h.limits.maxMessageBytes.Store(int64(maxMessageBytes))
	h.limits.maxSubscribers.Store(int64(maxSubscribersPerKey))
}

// admit returns an error if the push exceeds a limit. It also sets the push's counter, so that the
// key's namespace is looked up only once.
func (l *limits) admit(pending *pendingPush) error {
	var keyErr error
	p := pending.push
	if l.checkKey != nil && pending.stream == nil { // With a stream, its request has set the counter.
		pending.counter, keyErr = l.checkKey(p.Key)
	}
	if p.ByNode {
		return nil // The limits are for backends and clients.
	}

	if err := message.CheckKey(p.Key, int(l.maxKeyBytes.Load())); err != nil {
		return err
	}
	if keyErr != nil && !isForStream(p) {
		return keyErr
	}
	if p.Key == l.reservedKey {
		return fmt.Errorf("%w: only nodes may push to %s while events are on", message.ErrKey, p.Key)
	}

	if p.IDs != (message.IDRange{}) && p.Expire == 0 {
		return fmt.Errorf("%w: only what is stored may have one of its own", message.ErrIDTooLow)
	}
	if len(p.IdemKey) > 0 {
		if err := checkIdemKey(p); err != nil {
			return err
		}
	}

	if limit := int(l.maxMessageBytes.Load()); len(p.Payload) > limit && !isStreamBatch(p, limit) {
		return fmt.Errorf("%w: %d bytes, max_message_bytes is %d", message.ErrTooLarge, len(p.Payload), limit)
	}
	if p.Meta.IsVersion() {
		if err := checkVersion(p); err != nil {
			return err
		}
	}
	return p.Meta.Check()
}

// checkVersion checks a push that replaces or edits a message.
func checkVersion(p *message.Push) error {
	switch {
	case p.Expire == 0:
		return fmt.Errorf("%w: the message must be stored (expire above 0)", message.ErrVersion)
	case !p.Meta.IsEdit():
		return message.CheckName(p.Meta.Name)
	case p.Meta.Expires == 0: // The push has bypassed package versions.
		return fmt.Errorf("%w: this kind of request cannot edit", message.ErrVersion)
	}
	return nil
}

func isForStream(p *message.Push) bool {
	return p.Meta != nil && p.Meta.Stream.Kind != message.NoStream
}

// isStreamBatch reports whether p is for a stream, and no larger than a producer's batch may be.
func isStreamBatch(p *message.Push, maxMessageBytes int) bool {
	return isForStream(p) && len(p.Payload) <= message.MaxStreamBatchBytes(maxMessageBytes)
}

// checkIdemKey checks a push that has an idempotency key. It returns an error if the idempotency
// key is too long. It also returns an error if p does not ask for its message to be stored (Expire
// is 0), because an idempotency key is remembered only together with a stored message.
func checkIdemKey(p *message.Push) error {
	switch {
	case len(p.IdemKey) > message.MaxIdemKeyBytes:
		return fmt.Errorf("%w: it has %d bytes, but the limit is %d", message.ErrIdemKey, len(p.IdemKey), message.MaxIdemKeyBytes)
	case p.Expire == 0:
		return fmt.Errorf("%w: an unstored message cannot have one; store it (expire above 0), or leave the key out", message.ErrIdemKey)
	}
	return nil
}
