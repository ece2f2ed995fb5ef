package compat

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"gopush/internal/testkit"
)

// originalLoad pushes through a web process of gopush-cluster and runs one client for each key.
// Like a gopush-cluster client, it asks the web process for its server, subscribes there, and
// fetches the messages that it missed. It repeats this whenever its connection is closed.
type originalLoad struct {
	w    *originalWeb
	keys []string
	stop func()

	mu sync.Mutex
	// stored holds the stored messages whose push was acknowledged ("ret":0), by key.
	stored map[string]map[string]bool
	got    map[string]map[string]bool // by key: the messages that its client received
	rets   map[int]int                // the number of responses, by their result code "ret"
	// the longest time for which pushes to a key kept failing
	longestFailure time.Duration
}

func (w *originalWeb) startLoad(keys, pushers int) *originalLoad {
	l := &originalLoad{w: w, stored: map[string]map[string]bool{}, got: map[string]map[string]bool{}, rets: map[int]int{}}
	ended := make(chan struct{})
	var working sync.WaitGroup
	for i := range keys {
		key := fmt.Sprint("key ", i)
		l.keys = append(l.keys, key)
		l.stored[key], l.got[key] = map[string]bool{}, map[string]bool{}
		working.Go(func() { l.listen(key, ended) })
	}
	for pusher := range pushers {
		working.Go(func() { l.pushAll(pusher, ended) })
	}
	l.stop = sync.OnceFunc(func() { close(ended); working.Wait() })
	w.o.t.Cleanup(l.stop)
	return l
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// pushAll pushes to random keys until the channel ended is closed. It retries a failed push with a
// new payload.
func (l *originalLoad) pushAll(pusher int, ended <-chan struct{}) {
	for i := 0; !isClosed(ended); i++ {
		key, expire := l.keys[rand.IntN(len(l.keys))], uint(3600)
		if i%10 == 0 {
			expire = 0
		}
		for began, try := time.Now(), 0; !isClosed(ended); try++ {
			msg := fmt.Sprintf(`"%d %d %d"`, pusher, i, try)
			ret := l.w.push(key, msg, expire)
			l.recordPush(key, msg, expire, ret, time.Since(began))
			if ret == retOK {
				break
			}
			time.Sleep(5 * time.Millisecond)
		}
		time.Sleep(2 * time.Millisecond)
	}
}

func (l *originalLoad) recordPush(key, msg string, expire uint, ret int, took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rets[ret]++
	if ret != retOK {
		l.longestFailure = max(l.longestFailure, took)
	} else if expire > 0 {
		l.stored[key][msg] = true
	}
}

// listen runs the client of a key until the channel ended is closed.
func (l *originalLoad) listen(key string, ended <-chan struct{}) {
	last := int64(0)
	for !isClosed(ended) {
		if addr, ret := l.w.server(key); ret == retOK {
			l.session(key, addr, &last, ended)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

func (l *originalLoad) session(key, addr string, last *int64, ended <-chan struct{}) {
	conn, err := net.DialTimeout("tcp", addr, testkit.WaitTimeout)
	if err != nil {
		return
	}
	defer conn.Close()
	left := make(chan struct{})
	defer close(left)
	go func() {
		select {
		case <-ended:
			conn.Close()
		case <-left:
		}
	}()
	r := bufio.NewReader(conn)
	if _, err := conn.Write([]byte(testkit.EncodeCommand("sub", key, "60", "", "1"))); err != nil {
		return
	}
	if line, err := r.ReadString('\n'); err != nil || line != "+h\r\n" {
		return
	}
	missed, ret := l.w.stored(key, *last)
	if ret != retOK {
		return
	}
	for _, m := range missed {
		l.recordMessage(key, m, last)
	}
	for {
		line, err := r.ReadString('\n')
		if err != nil {
			return
		}
		var m struct {
			Msg json.RawMessage `json:"msg"`
			Mid int64           `json:"mid"`
		}
		if line[0] == '{' && json.Unmarshal([]byte(line), &m) == nil {
			l.recordMessage(key, &testkit.RPCMessage{Msg: m.Msg, MsgId: m.Mid}, last)
		}
	}
}

func (l *originalLoad) recordMessage(key string, m *testkit.RPCMessage, last *int64) {
	*last = max(*last, m.MsgId)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.got[key][string(m.Msg)] = true
}

// checkStored checks that the web process returns each acknowledged stored message exactly once.
func (l *originalLoad) checkStored(when string) {
	t := l.w.o.t
	t.Helper()
	l.mu.Lock()
	pushed := map[string]map[string]bool{}
	for key, msgs := range l.stored {
		pushed[key] = maps.Clone(msgs)
	}
	rets, failed := maps.Clone(l.rets), l.longestFailure
	l.rets, l.longestFailure = map[int]int{}, 0
	l.mu.Unlock()
	total, lost, twice := 0, 0, 0
	for key, msgs := range pushed {
		found := map[string]int{}
		testkit.Eventually(t, "a web process reads the messages of "+key+", "+when, func() bool {
			msgs, ret := l.w.stored(key, 0)
			clear(found)
			for _, m := range msgs {
				found[string(m.Msg)]++
			}
			return ret == retOK
		})
		for msg := range msgs {
			total++
			if found[msg] == 0 {
				lost++
			} else if found[msg] > 1 {
				twice++
			}
		}
	}
	t.Logf("%s: %d stored messages, %d not found, %d found twice; pushes by ret %v, failing for %v at most", when, total, lost, twice, rets, failed)
	if failed >= retryDelay {
		t.Errorf("%s: pushes to a key failed for %v, as when a web process has seen a node without a process", when, failed)
	}
	if lost+twice > 0 {
		t.Errorf("%s: %d of %d messages that were answered with ret 0 are not found, %d are found twice", when, lost, total, twice)
	}
}

// countUnreceived returns the number of stored messages that the client of their key has not
// received. The load must be stopped.
func (l *originalLoad) countUnreceived() (n int) {
	for key, msgs := range l.stored {
		for msg := range msgs {
			if !l.got[key][msg] {
				n++
			}
		}
	}
	return n
}
