package redis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"gopush/internal/message"
)

// Before a client subscribes to or blocks on a key that another node owns, this node must start
// receiving the key's messages. The command first returns a Check step that does this. The command
// is then repeated, and runs whether or not the node is receiving the keys by then.

// maxApproaches is the maximum number of concurrent Far.Approach calls for one command.
const maxApproaches = 32

// nearFirst replaces a subscription or a blocking read with a Check step if this node is not yet
// receiving some of its keys. It does so at most once per command.
func (c *call) nearFirst() {
	tried, moved := c.session.approached()
	if c.step.Kind == Check && tried {
		c.session.set(approached, true) // This check is for tokens; remember the earlier one.
	}
	listens := c.step.Kind == Subscribe && c.step.How != Pattern || c.step.Kind == Wait
	switch {
	case !listens || c.server.cfg.Far == nil:
	case moved != nil:
		c.step.Kind, c.step.Names, c.step.Wait = Done, nil, nil
		c.error(c.session.textMoved(moved))
	case !tried:
		c.approach()
	}
}

// approach schedules a Check step that starts receiving the command's remote keys, if it has any.
func (c *call) approach() {
	far := c.server.cfg.Far
	keys := c.farKeys(far)
	if len(keys) == 0 {
		return
	}
	c.step.Kind, c.step.Names, c.step.Wait = Check, nil, nil
	c.step.Work = func(ctx context.Context, dst []byte) ([]byte, func(*Session)) {
		moved := approachAll(ctx, far, keys)
		return dst, func(s *Session) {
			s.set(approached, true)
			if moved != nil {
				s.also().moved = moved
			}
		}
	}
}

// farKeys returns the keys of c that this node is not receiving yet.
func (c *call) farKeys(far Far) (keys []string) {
	for _, name := range c.step.Names {
		if key := string(name); !far.Near(key) {
			keys = append(keys, key)
		}
	}
	if c.step.Wait == nil {
		return keys
	}
	for _, key := range c.step.Wait.Keys {
		if !far.Near(key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// approachAll starts receiving all keys. It returns a redirect if clients must use another node for
// one of the keys, and nil otherwise.
func approachAll(ctx context.Context, far Far, keys []string) *message.WrongNode {
	var (
		next  atomic.Int64
		moved atomic.Pointer[message.WrongNode]
		all   sync.WaitGroup
	)
	for range min(maxApproaches, len(keys)) {
		all.Go(func() {
			for i := next.Add(1); i <= int64(len(keys)) && moved.Load() == nil; i = next.Add(1) {
				if wrong, ok := errors.AsType[*message.WrongNode](far.Approach(ctx, keys[i-1])); ok {
					moved.Store(wrong)
				}
			}
		})
	}
	all.Wait()
	return moved.Load()
}

// approached reports whether approach has already run for the current command, and returns the
// resulting redirect, if any. It clears both from the session.
func (s *Session) approached() (tried bool, moved *message.WrongNode) {
	if !s.is(approached) {
		return false, nil
	}
	s.set(approached, false)
	if s.more != nil {
		moved, s.more.moved = s.more.moved, nil
	}
	return true, moved
}

// textMoved returns the MOVED error that redirects a client, as in Redis Cluster. If the other
// node's address is unknown, it returns a plain error.
func (s *Session) textMoved(wrong *message.WrongNode) string {
	addr := wrong.TCP
	if s.is(admin) {
		addr = wrong.Admin
	}
	if addr == "" {
		return "ERR " + message.ErrWrongNode.Error()
	}
	return fmt.Sprintf("MOVED %d %s", slot(wrong.Key), addr)
}
