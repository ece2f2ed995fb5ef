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

// originals are the message processes of gopush-cluster that run beside gopush, and share a store that gopush cannot read. While there is one,
// what it stored before gopush came is read from it, and what backends store through gopush goes there, too: so web processes of gopush-cluster find all
// messages also when gopush has left again. An operator who wants to keep gopush stops it when what it stored has expired.
type originals struct {
	addrs func() []string // where they answer (HOST:PORT); nil: there are none
	log   *slog.Logger

	silent atomic.Int64 // until then (Unix time in nanoseconds) nothing is stored there: it has failed

	mu     sync.Mutex  // held while a process is dialled: one connection serves all calls
	client *rpc.Client // nil: none; guarded by mu, as addr is
	addr   string      // of client
}

const (
	// originalTime is how long such a process may take to answer.
	originalTime = 2 * time.Second
	// originalPause is how long after a failure nothing is stored there, so that pushes do not wait for a process that hangs.
	originalPause = 5 * time.Second
)

func (o *originals) exist() bool { return o.addrs != nil && len(o.addrs()) > 0 }

// do has one of them carry out a call, the next one where it cannot be reached. The caller sees to it that there are some.
func (o *originals) do(ctx context.Context, method string, args, reply any) (err error) {
	ctx, cancel := context.WithTimeout(ctx, originalTime)
	defer cancel()
	for _, addr := range o.addrs() {
		for range 2 { // the process may have been restarted since the last call: that is found out by the first try
			var client *rpc.Client
			if client, err = o.connect(ctx, addr); err != nil {
				break
			}
			if err = call(ctx, client, method, args, reply); err == nil || errors.As(err, new(rpc.ServerError)) {
				return err
			}
			if o.forget(client); ctx.Err() != nil {
				return err
			}
		}
	}
	return err
}

// connect returns the client for addr, and keeps it for the next call.
func (o *originals) connect(ctx context.Context, addr string) (*rpc.Client, error) {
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

// forget closes client, which does not answer.
func (o *originals) forget(client *rpc.Client) {
	client.Close()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.client == client {
		o.client = nil
	}
}

// close ends the connection. Nothing is called any more.
func (o *originals) close() {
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
		return ctx.Err() // the reply may still be written to: its caller must not read it
	}
}

// read returns the messages of key that the message processes of gopush-cluster have stored with an
// ID above after, oldest first. It fails if no process answers, because a client would continue
// after an incomplete list and never get the missing messages.
func (o *originals) read(ctx context.Context, key string, after int64) ([]*Message, error) {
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

// save stores there what was stored by gopush. That it cannot is no failure of the push.
func (o *originals) save(ctx context.Context, pushes []message.Push, receipts []message.Receipt) {
	if !o.exist() || time.Now().UnixNano() < o.silent.Load() {
		return
	}
	var saving sync.WaitGroup
	var once sync.Once
	for i := range pushes {
		if r := &receipts[i]; r.Err != nil || !r.Stored {
			continue
		}
		m := message.Message{Payload: pushes[i].Payload}
		args := &MessageSavePrivateArgs{Key: pushes[i].Key, Msg: m.AppendMsg(nil), MsgId: receipts[i].Mid, Expire: uint(pushes[i].Expire / time.Second)}
		saving.Go(func() {
			if err := o.do(ctx, "MessageRPC.SavePrivate", args, new(int)); err != nil {
				once.Do(func() { o.pause(err) })
			}
		})
	}
	saving.Wait()
}

func (o *originals) pause(why error) {
	o.silent.Store(time.Now().Add(originalPause).UnixNano())
	o.log.Warn("messages are stored by gopush alone: a message process of gopush-cluster does not take them. Stop it, if it is not needed any more",
		"processes", o.addrs(), "err", why)
}

// remove removes what is stored there for key.
func (o *originals) remove(ctx context.Context, key string) error {
	if !o.exist() {
		return nil
	}
	return o.do(ctx, "MessageRPC.DelPrivate", key, new(int))
}

// StoredBeside returns the messages of key after a mid that message processes of gopush-cluster have stored, those that gopush stored there among them, oldest
// first.
func (s *Server) StoredBeside(ctx context.Context, key string, after int64) ([]message.Message, error) {
	stored, err := s.originals.read(ctx, key, after)
	var found []message.Message
	for _, m := range stored {
		found = append(found, message.Message{Key: key, Mid: m.MsgId, Payload: m.Msg})
	}
	slices.SortFunc(found, func(a, b message.Message) int { return cmp.Compare(a.Mid, b.Mid) })
	return found, err
}

// RemoveBeside removes what message processes of gopush-cluster have stored for key.
func (s *Server) RemoveBeside(ctx context.Context, key string) error {
	return s.originals.remove(ctx, key)
}
