package compat

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// OriginalComet imitates a comet process of gopush-cluster, which holds the subscribers'
// connections.
type OriginalComet struct {
	name     string
	messages messageProcesses

	mu sync.Mutex
	// weights holds the node weights from the last Migrate call. The mutex mu guards this field and
	// the fields below.
	weights map[string]int
	ring    originalRing
	keys    map[string]*originalKey
}

// originalKey holds the subscribers of a key.
type originalKey struct {
	mu    sync.Mutex // held while a message is stored and sent
	conns map[net.Conn]bool
}

// startComet starts a comet process and registers it in ZooKeeper under the given node name.
func (o *originals) startComet(name string) *OriginalComet {
	o.t.Helper()
	c := &OriginalComet{name: name, keys: map[string]*originalKey{}, messages: messageProcesses{known: map[string]*rpcConn{}}}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			go c.subscribe(conn)
		}
	}()
	addr := o.serve("CometRPC", c)
	conn := o.connect()
	o.register(conn, o.prefix+"/gopush-cluster-comet/"+name, cometEntry{RPC: []string{addr}, TCP: []string{ln.Addr().String()}, WS: []string{}, Weight: 1})
	go c.messages.watch(o, conn)
	return c
}

var errNotThisComet = errors.New("key not belong this comet")

// channel returns the subscribers of key, or an error if c does not own key according to its ring.
func (c *OriginalComet) channel(key string) (*originalKey, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ring.owner(key) != c.name {
		return nil, errNotThisComet
	}
	k := c.keys[key]
	if k == nil {
		k = &originalKey{conns: map[net.Conn]bool{}}
		c.keys[key] = k
	}
	return k, nil
}

// lastOriginalID is the last message ID that was assigned.
var lastOriginalID atomic.Int64

func nextOriginalID() int64 {
	for {
		last := lastOriginalID.Load()
		if next := max(time.Now().UnixNano()/100, last+1); lastOriginalID.CompareAndSwap(last, next) {
			return next
		}
	}
}

// PushPrivate stores a message and sends it to subscribers.
func (c *OriginalComet) PushPrivate(args *PushArgs, _ *int) error {
	k, err := c.channel(args.Key)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	id := nextOriginalID()
	if args.Expire > 0 {
		if err := c.messages.call("MessageRPC.SavePrivate", &SaveArgs{args.Key, args.Msg, id, args.Expire}, new(int)); err != nil {
			return err
		}
	}
	k.send(args.Msg, id)
	return nil
}

// PushPrivates stores a message for several keys and sends it to their subscribers.
func (c *OriginalComet) PushPrivates(args *PushManyArgs, reply *PushManyReply) error {
	channels, keys := map[string]*originalKey{}, []string{}
	for _, key := range args.Keys {
		if k, err := c.channel(key); err != nil {
			reply.FKeys = append(reply.FKeys, key)
		} else if channels[key] == nil {
			channels[key] = k
			keys = append(keys, key)
		}
	}
	id, saved := nextOriginalID(), SaveManyReply{}
	if args.Expire > 0 {
		if err := c.messages.call("MessageRPC.SavePrivates", &SaveManyArgs{keys, args.Msg, id, args.Expire}, &saved); err != nil {
			reply.FKeys = append(reply.FKeys, keys...)
			return nil
		}
	}
	for _, key := range saved.FKeys {
		delete(channels, key)
	}
	reply.FKeys = append(reply.FKeys, saved.FKeys...)
	for _, k := range channels {
		k.mu.Lock()
		k.send(args.Msg, id)
		k.mu.Unlock()
	}
	return nil
}

func (k *originalKey) send(msg json.RawMessage, id int64) {
	text := fmt.Sprintf(`{"msg":%s,"mid":%d,"gid":0}`, msg, id)
	for conn := range k.conns {
		fmt.Fprintf(conn, "$%d\r\n%s\r\n", len(text), text)
	}
}

// Migrate replaces the ring and disconnects the subscribers of keys that other nodes now own.
func (c *OriginalComet) Migrate(args *MigrateArgs, _ *int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.weights, c.ring = args.Nodes, newOriginalRing(args.Nodes)
	for key, k := range c.keys {
		if c.ring.owner(key) == c.name {
			continue
		}
		delete(c.keys, key)
		go func() {
			k.mu.Lock()
			defer k.mu.Unlock()
			for conn := range k.conns {
				conn.Close()
			}
		}()
	}
	return nil
}

// Ping does nothing. Callers use it to check the connection.
func (c *OriginalComet) Ping(int, *int) error { return nil }

// subscribe serves a client connection, which must begin with the command "sub KEY HEARTBEAT".
func (c *OriginalComet) subscribe(conn net.Conn) {
	defer conn.Close()
	r := bufio.NewReader(conn)
	var count, size int
	if _, err := fmt.Fscanf(r, "*%d\r\n", &count); err != nil {
		return
	}
	args := make([]string, count)
	for i := range args {
		if _, err := fmt.Fscanf(r, "$%d\r\n", &size); err != nil {
			return
		}
		b := make([]byte, size+2)
		if _, err := io.ReadFull(r, b); err != nil {
			return
		}
		args[i] = string(b[:size])
	}
	k, err := c.channel(args[1])
	if err != nil {
		io.WriteString(conn, "-n\r\n")
		return
	}
	k.mu.Lock()
	io.WriteString(conn, "+h\r\n")
	k.conns[conn] = true
	k.mu.Unlock()
	for {
		if _, err := r.ReadByte(); err != nil {
			break
		}
		io.WriteString(conn, "+h\r\n")
	}
	k.mu.Lock()
	delete(k.conns, conn)
	k.mu.Unlock()
}
