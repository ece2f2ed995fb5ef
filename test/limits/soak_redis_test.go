package limits

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

// newRedisClient returns a Redis client with a single connection, which is never redialed. The
// returned function closes the connection, sometimes with a reset, even in the middle of a command.
func (s *soak) newRedisClient(ctx context.Context) (*redis.Client, func()) {
	var conn atomic.Pointer[net.TCPConn] // go-redis dials on a goroutine of its own
	var dialled atomic.Bool
	c := redis.NewClient(&redis.Options{
		Addr: s.n.Public[0], PoolSize: 1, MaxRetries: -1, Protocol: 2 + rand.IntN(2), ReadTimeout: testkit.WaitTimeout, ContextTimeoutEnabled: true, DisableIdentity: rand.IntN(2) == 0,
		Dialer: func(_ context.Context, network, addr string) (net.Conn, error) {
			if dialled.Swap(true) {
				return nil, io.EOF
			}
			made, err := net.DialTimeout(network, addr, testkit.WaitTimeout)
			if err == nil {
				conn.Store(made.(*net.TCPConn))
			}
			return made, err
		},
	})
	stop := context.AfterFunc(ctx, func() { c.Close() })
	return c, func() {
		stop()
		if tcp := conn.Load(); tcp != nil && rand.IntN(2) == 0 {
			tcp.SetLinger(0)
		}
		c.Close()
	}
}

// readStream reads the messages of d with XREAD: first those that it missed, then new ones.
func (s *soak) readStream(ctx context.Context, d *soakClient, last int64) error {
	c, leave := s.newRedisClient(ctx)
	defer leave()
	s.connections.Add(1)
	for d.lastNumber < last {
		streams, err := c.XRead(ctx, &redis.XReadArgs{Streams: []string{d.key, message.FormatID(d.lastID)}, Count: int64(rand.IntN(50)), Block: testkit.WaitTimeout}).Result()
		if err != nil {
			return replyError(ctx, err)
		}
		for _, m := range streams[0].Messages {
			if err := s.checkEntry(d, m); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkEntry checks that a stream entry is the next message for d, and records it.
func (s *soak) checkEntry(d *soakClient, m redis.XMessage) error {
	id, number, err := parseEntry(m)
	if err != nil || id <= d.lastID || number != d.lastNumber+1 {
		return fmt.Errorf("%s got entry %s with %v after message %d with ID %d: %v", d.key, m.ID, m.Values, d.lastNumber, d.lastID, err)
	}
	d.lastID, d.lastNumber = id, number
	s.messages.Add(1)
	return nil
}

// parseEntry returns the message ID and the number in a stream entry.
func parseEntry(m redis.XMessage) (id, number int64, err error) {
	text, _ := m.Values["msg"].(string)
	number, failed := strconv.ParseInt(text, 10, 64)
	id, err = message.ParseID(m.ID)
	return id, number, errors.Join(err, failed)
}

// readGroup reads the messages of d through a consumer group: first the pending ones, then new
// ones. It sometimes disconnects without acknowledging.
func (s *soak) readGroup(ctx context.Context, d *soakClient, last int64) error {
	c, leave := s.newRedisClient(ctx)
	defer leave()
	s.connections.Add(1)
	if err := c.XGroupCreateMkStream(ctx, d.key, "g", "0").Err(); err != nil && !strings.HasPrefix(err.Error(), "BUSYGROUP") {
		return replyError(ctx, err)
	}
	for from := "0"; d.lastNumber < last; {
		streams, err := c.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "g", Consumer: "c", Streams: []string{d.key, from}, Count: 20, Block: testkit.WaitTimeout}).Result()
		if err != nil {
			return replyError(ctx, err)
		}
		if len(streams) == 0 || len(streams[0].Messages) == 0 {
			from = ">"
			continue
		}
		var acknowledged []string
		for _, m := range streams[0].Messages {
			_, number, err := parseEntry(m)
			if err != nil || from == ">" && d.got[number] {
				return fmt.Errorf("%s got entry %s with %v from %s: %v", d.key, m.ID, m.Values, from, err)
			}
			d.got[number] = true
			acknowledged = append(acknowledged, m.ID)
			s.messages.Add(1)
		}
		for d.got[d.lastNumber+1] {
			d.lastNumber++
		}
		if rand.IntN(10) == 0 && last == 1<<62 {
			return nil
		}
		if err := c.XAck(ctx, d.key, "g", acknowledged...).Err(); err != nil {
			return replyError(ctx, err)
		}
	}
	return nil
}

// watch subscribes to the broadcast key and to some other keys with SUBSCRIBE, and checks the
// broadcast messages. At a random time it unsubscribes from the other keys.
func (s *soak) watch(ctx context.Context) error {
	c, leave := s.newRedisClient(ctx)
	defer leave()
	s.connections.Add(1)
	keys := []string{broadcastKey}
	for i := range rand.IntN(40) {
		keys = append(keys, fmt.Sprint("watched", i))
	}
	sub := c.Subscribe(ctx, keys...)
	defer sub.Close()
	before := int64(0)
	for {
		got, err := sub.Receive(ctx)
		if err != nil {
			return replyError(ctx, err)
		}
		m, ok := got.(*redis.Message)
		if !ok {
			continue
		}
		number, err := strconv.ParseInt(m.Payload, 10, 64)
		if err != nil || m.Channel != broadcastKey || before > 0 && number != before+1 {
			return fmt.Errorf("a subscriber of Redis got %q of %s after %d", m.Payload, m.Channel, before)
		}
		before = number
		s.messages.Add(1)
		if rand.IntN(20) == 0 && len(keys) > 1 {
			if err := sub.Unsubscribe(ctx, keys[1:]...); err != nil {
				return replyError(ctx, err)
			}
			keys = keys[:1]
		}
	}
}

// replyError returns an error if err is an error reply from the node. It returns nil if the
// connection was merely closed or timed out, or if ctx has ended.
func replyError(ctx context.Context, err error) error {
	reply := redis.Error(nil)
	if ctx.Err() == nil && errors.As(err, &reply) && !errors.Is(err, redis.Nil) {
		return fmt.Errorf("a Redis client got the error reply: %w", err)
	}
	return nil
}
