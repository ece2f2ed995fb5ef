package command

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"gopush/internal/message"
)

// Before a client subscribes to a key that another node owns, or waits for that key in a blocking
// read, this node must start receiving the key's messages. The client's command therefore runs
// twice. The first run only returns a step of the kind Check, which calls Remote.StartReceiving.
// The second run subscribes or waits, even if the node is not receiving the messages yet.

// maxConcurrentStarts is the maximum number of concurrent Remote.StartReceiving calls for one
// command.
const maxConcurrentStarts = 32

// ensureReceiving postpones a subscription or a blocking read if this node does not yet receive the
// messages of all its keys. It replaces the command's step with a step of the kind Check, which
// calls Remote.StartReceiving and after which the command is repeated. A command is postponed in
// this way at most once.
func (c *call) ensureReceiving() {
	attempted, redirect := c.session.takeRedirect()
	if c.step.Kind == Check && attempted {
		// The command has already called StartReceiving, but must now wait for a token check and
		// will be repeated again. Restore the flag that takeRedirect cleared, so that the next run
		// does not call StartReceiving a second time.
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

// scheduleStartReceiving schedules a step of the kind Check that calls Remote.StartReceiving for
// each key of the command whose messages this node does not receive yet. It does nothing if there
// are no such keys.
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

// keysNotReceived returns those keys of the command whose messages this node does not receive yet.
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

// startReceivingAll calls remote.StartReceiving for the given keys concurrently. If a call reports
// that clients must use another node, startReceivingAll starts no further calls and returns that
// error. Otherwise it returns nil.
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

// takeRedirect reports whether Remote.StartReceiving was already called for the current command. If
// such a call reported that the client must use another node, takeRedirect also returns that error.
// It clears the flag receivingStarted and the saved error in the session.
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

// slots is the number of hash slots in Redis Cluster.
const slots = 16384

// slot returns the hash slot of key. See the Redis Cluster specification, "Key distribution model"
// and "Hash tags".
func slot(key string) uint16 {
	if _, rest, ok := strings.Cut(key, "{"); ok {
		if tag, _, ok := strings.Cut(rest, "}"); ok && tag != "" {
			key = tag
		}
	}
	return crc16(key) % slots
}

// crc16 is CRC-16/XMODEM.
func crc16(text string) (sum uint16) {
	const polynomial = 0x1021
	for i := range len(text) {
		sum ^= uint16(text[i]) << 8
		for range 8 {
			carry := sum & 0x8000
			sum <<= 1
			if carry != 0 {
				sum ^= polynomial
			}
		}
	}
	return sum
}
