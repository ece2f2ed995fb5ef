package channel

import "gopush/internal/message"

// CheckPush returns the error with which the current settings make Publish refuse p, or nil. It
// does not read the store.
func (h *Hub) CheckPush(p *message.Push) error {
	if err := h.limits.checkPush(p); err != nil {
		return err
	}
	return h.appender.setDelay(&pendingPush{push: p})
}
