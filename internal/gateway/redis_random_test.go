package gateway_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/gateway"
)

// randomClient is a RESP3 client that randomly combines subscriptions, blocking reads and
// pipelines, and checks what it receives. One publisher pushes the numbered messages of a key in
// order, so a subscriber must see consecutive numbers. The messages with even numbers are stored.
type randomClient struct {
	net.Conn
	r    *bufio.Reader
	rand *rand.Rand

	// seen holds the number of the last received message for each kind of subscription and key. The
	// number is -1 until the first message arrives.
	seen map[string]int
	read map[string]int    // for each key, the number of the last message that XREAD returned
	last map[string]string // for each key, the ID of the last message that XREAD returned
	echo int               // the next number to send with ECHO
}

const (
	randomKeys     = 5
	randomMessages = 200 // number of messages that are pushed to each key
)

func randomKey(r *rand.Rand) string { return fmt.Sprint("k", r.IntN(randomKeys)) }

func dialRandomClient(addr string, seed uint64) (*randomClient, error) {
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	nc.SetDeadline(time.Now().Add(timeout))
	e := &randomClient{
		Conn: nc, r: bufio.NewReader(nc), rand: rand.New(rand.NewPCG(seed, 0)),
		seen: make(map[string]int), read: make(map[string]int), last: make(map[string]string),
	}
	_, err = e.do("HELLO", "3")
	return e, err
}

// value is a parsed RESP3 value: a reply to a command, or a message of a subscription.
type value struct {
	kind  byte
	text  string
	parts []value
}

func (e *randomClient) value() (v value, err error) {
	line, err := e.r.ReadString('\n')
	if err != nil {
		return v, err
	}
	v = value{kind: line[0], text: strings.TrimSuffix(line[1:], "\r\n")}
	n, _ := strconv.Atoi(v.text)
	switch v.kind {
	case '+', '-', ':', '_':
		return v, nil
	case '$':
		b := make([]byte, n+2)
		_, err = io.ReadFull(e.r, b)
		v.text = string(b[:n])
		return v, err
	case '%':
		n *= 2
	case '*', '>':
	default:
		return v, fmt.Errorf("%q begins no reply", line)
	}
	for range n {
		part, err := e.value()
		if err != nil {
			return v, err
		}
		v.parts = append(v.parts, part)
	}
	return v, nil
}

// do sends a command and returns its reply. For SUBSCRIBE and similar commands, that is one
// confirmation.
func (e *randomClient) do(words ...string) (value, error) {
	if _, err := io.WriteString(e, encodeCommand(words...)); err != nil {
		return value{}, err
	}
	return e.reply()
}

// reply checks incoming messages until a reply arrives, and returns that reply.
func (e *randomClient) reply() (value, error) {
	for {
		v, err := e.value()
		if err != nil || v.kind != '>' || strings.HasSuffix(v.parts[0].text, "subscribe") {
			return v, err
		}
		if err := e.checkDelivery(v.parts); err != nil {
			return v, err
		}
	}
}

// checkDelivery checks that a received message belongs to a subscription and has the next number.
func (e *randomClient) checkDelivery(parts []value) error {
	kind, key, text := parts[0].text, parts[len(parts)-2].text, parts[len(parts)-1].text
	n, err := strconv.Atoi(text)
	if err != nil {
		return fmt.Errorf("delivery %v: %w", parts, err)
	}
	name := strings.TrimSuffix(kind, "message") + key
	if last, subscribed := e.seen[name]; !subscribed || last >= 0 && n != last+1 {
		return fmt.Errorf("%s of %s has %d after %d (subscribed: %v)", kind, key, n, last, subscribed)
	}
	e.seen[name] = n
	return nil
}

// step runs a random command and checks the result.
func (e *randomClient) step() error {
	key := randomKey(e.rand)
	switch e.rand.IntN(9) {
	case 0, 1:
		return e.toggle("", "", key)
	case 2:
		return e.toggle("s", "", key)
	case 3:
		return e.toggle("p", "*", key)
	case 4, 5:
		return e.readNext(key)
	case 6:
		return e.readMany()
	default:
		return e.sendPipeline()
	}
}

// toggle subscribes to key, or unsubscribes if the client is already subscribed. A client that uses
// both SUBSCRIBE and SSUBSCRIBE for a key gets each message once, in the format of SUBSCRIBE.
func (e *randomClient) toggle(kind, star, key string) error {
	verb, on := "subscribe", false
	_, on = e.seen[kind+key]
	if on {
		verb = "unsubscribe"
	} else {
		e.seen[kind+key] = -1
	}
	_, err := e.do(kind+verb, key+star)
	if on {
		delete(e.seen, kind+key)
	}
	if _, shard := e.seen["s"+key]; shard && kind == "" {
		e.seen["s"+key] = -1
	}
	return err
}

// readNext reads the next messages of key with a blocking XREAD.
func (e *randomClient) readNext(key string) error {
	block := []string{"1", "3", "20"}[e.rand.IntN(3)]
	count := fmt.Sprint(1 + e.rand.IntN(50))
	last := e.last[key]
	if last == "" {
		last = "0"
	}
	v, err := e.do("XREAD", "COUNT", count, "BLOCK", block, "STREAMS", key, last)
	if err != nil {
		return err
	}
	return e.checkEntries(v)
}

// readMany makes a blocking XREAD of all keys.
func (e *randomClient) readMany() error {
	words := []string{"XREAD", "BLOCK", "5", "STREAMS"}
	var ids []string
	for i := range randomKeys {
		key := fmt.Sprint("k", i)
		words = append(words, key)
		if id := e.last[key]; id != "" {
			ids = append(ids, id)
		} else {
			ids = append(ids, "0")
		}
	}
	v, err := e.do(append(words, ids...)...)
	if err != nil {
		return err
	}
	return e.checkEntries(v)
}

// checkEntries checks that a reply to XREAD has the next stored messages of each key.
func (e *randomClient) checkEntries(v value) error {
	if v.kind == '_' {
		return nil
	}
	if v.kind != '%' {
		return fmt.Errorf("XREAD: %v", v)
	}
	for i := 0; i < len(v.parts); i += 2 {
		key := v.parts[i].text
		for _, entry := range v.parts[i+1].parts {
			n, err := strconv.Atoi(entry.parts[1].parts[1].text)
			want := e.read[key] + 2
			if e.last[key] == "" {
				want = 0
			}
			if err != nil || n != want {
				return fmt.Errorf("XREAD gave %d of %s, %v, want %d", n, key, err, want)
			}
			e.read[key], e.last[key] = n, entry.parts[0].text
		}
	}
	return nil
}

// sendPipeline sends a pipeline of commands and checks the order of the replies.
func (e *randomClient) sendPipeline() error {
	var b strings.Builder
	n := 1 + e.rand.IntN(20)
	for i := range n {
		b.WriteString(encodeCommand("ECHO", fmt.Sprint(e.echo+i)))
		b.WriteString(encodeCommand("PUBLISH", "nobody", "x"))
		b.WriteString(encodeCommand("XLEN", "nobody"))
	}
	if _, err := io.WriteString(e, b.String()); err != nil {
		return err
	}
	for range n {
		for _, want := range []string{fmt.Sprint(e.echo), "0", "0"} {
			if v, err := e.reply(); err != nil || v.text != want {
				return fmt.Errorf("reply %v, %w, want %s", v, err, want)
			}
		}
		e.echo++
	}
	return nil
}

// Connections that subscribe in every way, block and send pipelines, all at once, see every message
// once and in order. Meanwhile other connections are killed or disconnect in the middle of a
// command.
func TestRandomRedisCommandsKeepMessageOrder(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startRedis(t, engine)
		var publishers, others sync.WaitGroup
		done := make(chan struct{})
		for i := range randomKeys {
			c := g.dial(t)
			publishers.Go(func() { pushNumbers(c, fmt.Sprint("k", i)) })
		}
		for i := range 10 {
			others.Go(func() { runRandomClient(t, g, done, uint64(i), i < 6) })
		}
		publishers.Wait()
		close(done)
		others.Wait()
	})
}

// pushNumbers pushes the messages of a key, some at a time.
func pushNumbers(c *redisClient, key string) {
	for n := 0; n < randomMessages; {
		var b strings.Builder
		some := min(1+rand.IntN(8), randomMessages-n)
		for i := n; i < n+some; i++ {
			if i%2 == 0 {
				b.WriteString(encodeCommand("XADD", key, "*", "msg", fmt.Sprint(i)))
			} else {
				b.WriteString(encodeCommand("PUBLISH", key, fmt.Sprint(i)))
			}
		}
		if _, err := io.WriteString(c, b.String()); err != nil {
			c.t.Error(err)
			return
		}
		for range some {
			c.reply()
		}
		n += some
	}
}

// runRandomClient runs random commands until the channel "done" is closed. Unless the argument
// "stays" is true, it often disconnects or kills its connection and opens a new one.
func runRandomClient(t *testing.T, g *redisGateway, done <-chan struct{}, seed uint64, stays bool) {
	for round := uint64(0); ; round++ {
		e, err := dialRandomClient(g.addr, seed<<32|round)
		if err != nil {
			t.Error(err)
			return
		}
		steps := 1 << 30
		if !stays {
			steps = e.rand.IntN(30)
		}
		for range steps {
			select {
			case <-done:
				e.Close()
				return
			default:
			}
			if err := e.step(); err != nil {
				t.Errorf("connection %d.%d: %v", seed, round, err)
				e.Close()
				return
			}
		}
		e.leave(t)
	}
}

// leave disconnects without waiting for the replies to its last commands.
func (e *randomClient) leave(t *testing.T) {
	defer e.Close()
	id, err := e.do("CLIENT", "ID")
	if err != nil {
		t.Error(err)
		return
	}
	switch e.rand.IntN(4) {
	case 0:
		io.WriteString(e, encodeCommand("XREAD", "BLOCK", "0", "STREAMS", "k0", "k1", "$", "$"))
	case 1:
		io.WriteString(e, encodeCommand("CLIENT", "KILL", "ID", id.text, "SKIPME", "no"))
		for err == nil {
			_, err = e.value()
		}
		if !errors.Is(err, io.EOF) {
			t.Errorf("after CLIENT KILL: %v", err)
		}
	case 2:
		io.WriteString(e, encodeCommand("XADD", "other", "*", "msg", "x")+encodeCommand("XADD", "other", "NOMKSTREAM", "*", "msg", "y"))
		e.Conn.(*net.TCPConn).SetLinger(0)
	case 3:
		io.WriteString(e, encodeCommand("XREADGROUP", "GROUP", "no", "c", "BLOCK", "0", "STREAMS", "k0", ">")+encodeCommand("XLEN", "k0")+"*2\r\n$4\r\nECHO\r\n")
		e.Conn.(*net.TCPConn).CloseWrite()
	}
}
