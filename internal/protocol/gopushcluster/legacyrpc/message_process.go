package legacyrpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/rpc"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/message"
)

// messageProcessClient is a client for message processes, the servers that store messages in
// gopush-cluster. During a migration, they run alongside gopush. gopush cannot read their store
// directly, so it asks one of them for older messages. It also sends them a copy of each message
// that backends store through gopush, so that gopush-cluster still has all messages if the
// migration is rolled back. To complete the migration, the operator stops the message processes
// once their messages have expired.
type messageProcessClient struct {
	addrs func() []string // returns the HOST:PORT addresses of the processes; may be nil
	log   *slog.Logger

	// pausedUntil is a Unix time in nanoseconds. After a failure, no messages are copied to the
	// message processes until this time.
	pausedUntil atomic.Int64

	mu     sync.Mutex  // also held while dialling, because all calls share one connection
	client *rpc.Client // nil if not connected; guarded by mu
	addr   string      // the address of client; guarded by mu
}

const (
	// messageProcessTimeout is the timeout of a call to a message process.
	messageProcessTimeout = 2 * time.Second
	// messageProcessPause is how long no messages are copied after a failure, so that pushes do not
	// wait for a message process that hangs.
	messageProcessPause = 5 * time.Second
)

func (o *messageProcessClient) exist() bool { return o.addrs != nil && len(o.addrs()) > 0 }

// do calls method on the first message process that can be reached. The caller must check that at
// least one exists.
func (o *messageProcessClient) do(ctx context.Context, method string, args, reply any) (err error) {
	ctx, cancel := context.WithTimeout(ctx, messageProcessTimeout)
	defer cancel()
	for _, addr := range o.addrs() {
		for range 2 { // the first attempt fails if the process has restarted since the last call
			var client *rpc.Client
			if client, err = o.connect(ctx, addr); err != nil {
				break
			}
			err = call(ctx, client, method, args, reply)
			if err == nil || errors.As(err, new(rpc.ServerError)) {
				return err
			}
			o.discardClient(client)
			if ctx.Err() != nil {
				return err
			}
		}
	}
	return err
}

// connect returns an RPC client that is connected to addr. It keeps the connection open for later
// calls.
func (o *messageProcessClient) connect(ctx context.Context, addr string) (*rpc.Client, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.client != nil && o.addr == addr {
		return o.client, nil
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if o.client != nil {
		o.client.Close()
	}
	o.client, o.addr = rpc.NewClient(conn), addr
	return o.client, nil
}

// discardClient closes and discards a client whose call has failed.
func (o *messageProcessClient) discardClient(client *rpc.Client) {
	client.Close()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.client == client {
		o.client = nil
	}
}

// close closes the connection. No calls may follow.
func (o *messageProcessClient) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.client != nil {
		o.client.Close()
		o.client = nil
	}
}

func call(ctx context.Context, client *rpc.Client, method string, args, reply any) error {
	c := client.Go(method, args, reply, make(chan *rpc.Call, 1))
	select {
	case <-c.Done:
		return c.Error
	case <-ctx.Done():
		// The RPC client may still write to the argument "reply", so the caller must not read that
		// value.
		return ctx.Err()
	}
}

// read returns the messages of key that the message processes of gopush-cluster have stored and
// whose ID is greater than "after", oldest first. It returns an error if no process answers.
// Otherwise the client would get only the messages in gopush's own store, resume after the last of
// them, and never get the older ones.
func (o *messageProcessClient) read(ctx context.Context, key string, after int64) ([]*Message, error) {
	if !o.exist() {
		return nil, nil
	}
	reply := new(MessageGetResp)
	if err := o.do(ctx, "MessageRPC.GetPrivate", &MessageGetPrivateArgs{MsgId: after, Key: key}, reply); err != nil {
		o.log.Warn("a message process of gopush-cluster does not answer: what it alone has stored is not found. Stop it, if it is not needed any more",
			"processes", o.addrs(), "err", err)
		return nil, fmt.Errorf("%w: a message process of gopush-cluster does not answer", message.ErrUnavailable)
	}
	return slices.DeleteFunc(reply.Msgs, func(m *Message) bool { return m == nil || m.MsgId <= after }), nil
}

// save copies the messages that gopush has stored to a message process. A failure does not fail the
// push.
func (o *messageProcessClient) save(ctx context.Context, pushes []message.Push, results []message.Result) {
	if !o.exist() || time.Now().UnixNano() < o.pausedUntil.Load() {
		return
	}
	var wg sync.WaitGroup
	var once sync.Once
	for i := range pushes {
		if r := &results[i]; r.Err != nil || !r.Stored {
			continue
		}
		m := message.Message{Payload: pushes[i].Payload}
		args := &MessageSavePrivateArgs{
			Key:    pushes[i].Key,
			Msg:    m.AppendMsg(nil),
			MsgId:  results[i].ID,
			Expire: uint(pushes[i].Expire / time.Second),
		}
		wg.Go(func() {
			if err := o.do(ctx, "MessageRPC.SavePrivate", args, new(int)); err != nil {
				once.Do(func() { o.pause(err) })
			}
		})
	}
	wg.Wait()
}

func (o *messageProcessClient) pause(reason error) {
	o.pausedUntil.Store(time.Now().Add(messageProcessPause).UnixNano())
	o.log.Warn("messages are stored by gopush alone: a message process of gopush-cluster does not take them. Stop it, if it is not needed any more",
		"processes", o.addrs(), "err", reason)
}

// remove deletes the messages of key from the store of the message processes.
func (o *messageProcessClient) remove(ctx context.Context, key string) error {
	if !o.exist() {
		return nil
	}
	return o.do(ctx, "MessageRPC.DelPrivate", key, new(int))
}

// ReadFromMessageProcesses returns the messages of key that gopush-cluster's message processes have
// stored and whose ID is greater than the given ID, oldest first. The result includes the copies
// that gopush sent to those processes.
func (s *Server) ReadFromMessageProcesses(ctx context.Context, key string, after int64) ([]message.Message, error) {
	stored, err := s.messageProcesses.read(ctx, key, after)
	var found []message.Message
	for _, m := range stored {
		found = append(found, message.Message{Key: key, ID: m.MsgId, Payload: m.Msg})
	}
	slices.SortFunc(found, func(a, b message.Message) int { return cmp.Compare(a.ID, b.ID) })
	return found, err
}

// DeleteFromMessageProcesses deletes the messages of key that gopush-cluster's message processes
// have stored.
func (s *Server) DeleteFromMessageProcesses(ctx context.Context, key string) error {
	return s.messageProcesses.remove(ctx, key)
}
