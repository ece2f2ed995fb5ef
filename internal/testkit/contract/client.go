package contract

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// A Message is a stored message, with its position in each of the formats that paths need.
type Message struct {
	Text   string // a unique text, which needs no escaping in JSON
	ID     int64  // 0 for an append to a stream
	Offset string // the offset after an append to a stream
}

// A Client uses one key through one path, and records everything that it receives. Set the exported
// fields before the first request. Only the test's goroutine may call the methods.
type Client struct {
	Credential
	Addr    string  // the node's public address
	Key     string  // the key to use
	After   Message // the position to resume from; the zero value means the beginning
	Latest  Message // the key's newest message, after which a poll waits and which a client acknowledges
	Payload string  // the text that the client publishes
	// Browser gets the notifications of the paths that use Web Push.
	Browser *testkit.PushBrowser
	Phone   *Phone

	t      *testing.T
	path   *Path
	answer chan bool // receives the result of the request in progress
	tasks  sync.WaitGroup
	page   string // Pusher's option wsPath

	mu       sync.Mutex
	changed  *sync.Cond // signalled when the fields below, or those of a link, change
	link     *link      // the connection of the last request, or nil
	links    []*link    // all connections
	since    int        // the number of frames that link had when the last request began
	unread   int        // if the client has stalled, the number of bytes that it still reads; else -1
	isClosed bool
}

// NewClient returns a client of p that has not sent its request yet. The client is closed when the
// test ends.
func (p *Path) NewClient(t *testing.T, addr, key string, credential Credential) *Client {
	c := &Client{Credential: credential, Addr: addr, Key: key, Payload: "hello", t: t, path: p, unread: -1}
	c.changed = sync.NewCond(&c.mu)
	t.Cleanup(func() {
		c.update(func() { c.isClosed = true })
		c.Disconnect()
		c.tasks.Wait()
	})
	if p.open != nil {
		c.start(func(c *Client) bool { p.open(c); return true })
		c.Answer()
	}
	return c
}

// Ask makes the path's request, and reports whether the node has accepted it. If the protocol has
// connections that outlast a request, all requests use the same connection until Disconnect.
func (c *Client) Ask() bool {
	c.t.Helper()
	c.Send()
	return c.Answer()
}

// Send is like Ask, but returns at once. Call Answer for the result.
func (c *Client) Send() { c.start(c.path.ask) }

func (c *Client) start(request func(*Client) bool) {
	c.update(func() {
		if c.link != nil {
			c.since = len(c.link.frames)
		}
	})
	answer := make(chan bool, 1)
	c.answer = answer
	c.tasks.Go(func() { answer <- request(c) })
}

// IsAnswered reports whether Answer would return without waiting.
func (c *Client) IsAnswered() bool { return len(c.answer) > 0 }

// Answer waits for the answer to the request of Send, and reports whether the node has accepted it.
// A closed connection counts as a refusal.
func (c *Client) Answer() bool {
	c.t.Helper()
	select {
	case isAccepted := <-c.answer:
		return isAccepted
	case <-time.After(testkit.WaitTimeout):
		c.t.Fatalf("no answer within %v; the client has got %s", testkit.WaitTimeout, c)
		return false
	}
}

// Occupy sends a request for another key on the client's connection, and does not wait for the
// answer. See Path.CanBeBusy.
func (c *Client) Occupy(key string) { c.path.occupy(c, key) }

// Acknowledge acknowledges a message that a subscriber has got, unless its next pong does that.
func (c *Client) Acknowledge(m Message) {
	if c.path.acknowledge != nil {
		c.path.acknowledge(c, m)
	}
}

// Stall makes the client stop reading after a few more kilobytes, which are enough to connect. It
// must be called before the client connects, because it also shrinks the buffer of the socket.
func (c *Client) Stall() { c.update(func() { c.unread = 8 << 10 }) }

// Resume undoes Stall.
func (c *Client) Resume() { c.update(func() { c.unread = -1 }) }

// Disconnect closes the client's connections. The next request opens a new one.
func (c *Client) Disconnect() {
	c.update(func() {
		for _, l := range c.links {
			l.close()
		}
		c.link, c.links = nil, nil
	})
}

// Has reports whether the connection of the last request has received the given text so far.
func (c *Client) Has(text string) bool {
	contains := func(frame string) bool { return strings.Contains(frame, text) }
	if c.path.Kind == Notification && c.Phone != nil {
		return c.Phone.has(text)
	}
	if c.path.Kind == Notification {
		return slices.ContainsFunc(c.Browser.Requests(), func(r testkit.PushRequest) bool { return contains(r.Text) })
	}
	frames, _, _ := c.received()
	return slices.ContainsFunc(frames, contains)
}

// Frames returns what the connection of the last request has received so far.
func (c *Client) Frames() []string {
	frames, _, _ := c.received()
	return frames
}

// HasEnded reports whether the client knows that its last request will deliver nothing more.
func (c *Client) HasEnded() bool {
	frames, since, isClosed := c.received()
	return c.path.Kind != Notification && (isClosed || !c.path.IsLive() || find(frames[since:], c.path.end) != nil)
}

// HasGapNotice reports whether the client has been told that messages are missing.
func (c *Client) HasGapNotice() bool {
	frames, _, _ := c.received()
	return find(frames, c.path.gap) != nil && find(frames, c.path.noGap) == nil
}

// Count returns the number in the last answer of a path of the kind Count, or 0 if it has none.
func (c *Client) Count() (count int) {
	frames, since, _ := c.received()
	if groups := find(frames[since:], c.path.count); groups != nil {
		count, _ = strconv.Atoi(groups[1]) // The pattern matches only digits.
	}
	return count
}

// String returns the beginnings of the frames that the client has received, for error messages.
func (c *Client) String() string {
	frames, _, isClosed := c.received()
	var b strings.Builder
	for _, frame := range frames {
		b.WriteString("\n\t" + strconv.Quote(frame[:min(len(frame), 400)]))
	}
	if isClosed {
		b.WriteString("\n\tthe end of the connection or response")
	}
	return cmp.Or(b.String(), "nothing")
}

func (c *Client) received() (frames []string, since int, isClosed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.link == nil {
		return nil, 0, false
	}
	return c.link.frames, c.since, c.link.isClosed
}

func (c *Client) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	c.changed.Broadcast()
}

// token returns the token of a protocol that has room for only one.
func (c *Client) token() string { return cmp.Or(c.KeyToken, c.UserToken) }

// find returns the groups of the first frame that matches re. Nil matches nothing.
func find(frames []string, re *regexp.Regexp) []string {
	if re == nil {
		return nil
	}
	for _, frame := range frames {
		if groups := re.FindStringSubmatch(frame); groups != nil {
			return groups
		}
	}
	return nil
}
