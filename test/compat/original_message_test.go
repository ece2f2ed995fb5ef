package compat

import (
	"cmp"
	"errors"
	"net"
	"net/rpc"
	"slices"
	"sync"
	"time"

	"gopush/internal/testkit"
)

// OriginalMessages imitates a message process of gopush-cluster. Its store is in memory.
type OriginalMessages struct {
	mu     sync.Mutex
	stored map[string][]savedMessage
}

type savedMessage struct {
	testkit.RPCMessage
	expires time.Time
}

func (o *originals) startMessages() *OriginalMessages {
	o.t.Helper()
	m := &OriginalMessages{stored: map[string][]savedMessage{}}
	addr := o.serve("MessageRPC", m)
	o.register(o.connect(), o.prefix+"/gopush-cluster-message", struct {
		RPC    []string `json:"rpc"`
		Weight int      `json:"weight"`
	}{[]string{addr}, 1})
	return m
}

// serve starts a net/rpc server for the given service and returns its address.
func (o *originals) serve(name string, service any) (addr string) {
	o.t.Helper()
	server := rpc.NewServer()
	if err := server.RegisterName(name, service); err != nil {
		o.t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() { ln.Close() })
	go server.Accept(ln)
	return ln.Addr().String()
}

var errParameter = errors.New("parameter error")

// SavePrivate stores a message.
func (m *OriginalMessages) SavePrivate(args *SaveArgs, _ *int) error {
	if args.Msg == nil || args.MsgId < 0 {
		return errParameter
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	saved := savedMessage{testkit.RPCMessage{Msg: args.Msg, MsgId: args.MsgId}, time.Now().Add(time.Duration(args.Expire) * time.Second)}
	m.stored[args.Key] = append(m.stored[args.Key], saved)
	return nil
}

// SavePrivates stores a message for several keys.
func (m *OriginalMessages) SavePrivates(args *SaveManyArgs, _ *SaveManyReply) error {
	for _, key := range args.Keys {
		if err := m.SavePrivate(&SaveArgs{Key: key, Msg: args.Msg, MsgId: args.MsgId, Expire: args.Expire}, nil); err != nil {
			return err
		}
	}
	return nil
}

// GetPrivate returns the messages of a key after a message ID.
func (m *OriginalMessages) GetPrivate(args *GetArgs, reply *GetReply) error {
	if args.Key == "" || args.MsgId < 0 {
		return errParameter
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, saved := range m.stored[args.Key] {
		if saved.MsgId > args.MsgId && time.Now().Before(saved.expires) {
			reply.Msgs = append(reply.Msgs, &saved.RPCMessage)
		}
	}
	slices.SortFunc(reply.Msgs, func(a, b *testkit.RPCMessage) int { return cmp.Compare(a.MsgId, b.MsgId) })
	return nil
}

// DelPrivate removes what is stored for a key.
func (m *OriginalMessages) DelPrivate(key string, _ *int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.stored, key)
	return nil
}

// Ping does nothing. Callers use it to check the connection.
func (m *OriginalMessages) Ping(int, *int) error { return nil }
