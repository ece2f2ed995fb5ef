package command

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"gopush/internal/message"
)

// Before a client subscribes to a key that another node owns, or waits for it in a blocking read,
// this node must start receiving the key's messages. The command first returns a Check step that
// calls Remote.StartReceiving. The command is then repeated, and runs whether or not the node is
// receiving the messages by then.

// maxConcurrentStarts is the maximum number of concurrent Remote.StartReceiving calls for one
// command.
const maxConcurrentStarts = 32

// ensureReceiving replaces a subscription or a blocking read with a Check step if this node is not
// yet receiving some of its keys. It does so at most once per command.
func (c *call) ensureReceiving() {
	attempted, redirect := c.session.takeRedirect()
	if c.step.Kind == Check && attempted {
		// A token check will repeat the command once more. Restore the flag that takeRedirect
		// cleared, so that StartReceiving is not called again.
		c.session.set(receivingStarted, true)
	}
	listens := c.step.Kind == Subscribe && c.step.SubscriptionKind != Pattern || c.step.Kind == Wait
	switch {
	case !listens || c.server.cfg.Remote == nil:
	case redirect != nil:
		c.step.Kind, c.step.Names, c.step.Wait = Done, nil, nil
		c.error(c.session.movedText(redirect))
	case !attempted:
		c.scheduleStartReceiving()
	}
}

// scheduleStartReceiving schedules a Check step that starts receiving the command's remote keys, if
// it has any.
func (c *call) scheduleStartReceiving() {
	remote := c.server.cfg.Remote
	keys := c.keysNotReceived(remote)
	if len(keys) == 0 {
		return
	}
	c.step.Kind, c.step.Names, c.step.Wait = Check, nil, nil
	c.step.Work = func(ctx context.Context, dst []byte) ([]byte, func(*Session)) {
		redirect := startReceivingAll(ctx, remote, keys)
		return dst, func(s *Session) {
			s.set(receivingStarted, true)
			if redirect != nil {
				s.ensureExtra().redirect = redirect
			}
		}
	}
}

// keysNotReceived returns the keys of c that this node is not receiving yet.
func (c *call) keysNotReceived(remote Remote) (keys []string) {
	for _, name := range c.step.Names {
		if key := string(name); !remote.Receiving(key) {
			keys = append(keys, key)
		}
	}
	if c.step.Wait == nil {
		return keys
	}
	for _, key := range c.step.Wait.Keys {
		if !remote.Receiving(key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// startReceivingAll starts receiving all keys. It returns a redirect if clients must use another
// node for one of the keys, and nil otherwise.
func startReceivingAll(ctx context.Context, remote Remote, keys []string) *message.WrongNode {
	var (
		next     atomic.Int64
		redirect atomic.Pointer[message.WrongNode]
		wg       sync.WaitGroup
	)
	for range min(maxConcurrentStarts, len(keys)) {
		wg.Go(func() {
			for i := next.Add(1); i <= int64(len(keys)) && redirect.Load() == nil; i = next.Add(1) {
				if wrong, ok := errors.AsType[*message.WrongNode](remote.StartReceiving(ctx, keys[i-1])); ok {
					redirect.Store(wrong)
				}
			}
		})
	}
	wg.Wait()
	return redirect.Load()
}

// takeRedirect reports whether scheduleStartReceiving has already run for the current command, and
// returns the resulting redirect, if any. It clears both from the session.
func (s *Session) takeRedirect() (attempted bool, redirect *message.WrongNode) {
	if !s.is(receivingStarted) {
		return false, nil
	}
	s.set(receivingStarted, false)
	if s.extra != nil {
		redirect, s.extra.redirect = s.extra.redirect, nil
	}
	return true, redirect
}

// movedText returns the MOVED error that redirects a client, as in Redis Cluster. If the other
// node's address is unknown, it returns a plain error.
func (s *Session) movedText(wrong *message.WrongNode) string {
	addr := wrong.TCP
	if s.is(admin) {
		addr = wrong.Admin
	}
	if addr == "" {
		return "ERR " + message.ErrWrongNode.Error()
	}
	return fmt.Sprintf("MOVED %d %s", slot(wrong.Key), addr)
}
