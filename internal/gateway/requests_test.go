package gateway

import "testing"

// readFunc is a protocol whose Read method is the given function.
type readFunc struct {
	plainProtocol
	read func(s Session, in []byte, do *Step) int
}

func (p *readFunc) Read(s Session, in []byte, do *Step) int { return p.read(s, in, do) }

// dialSpeaking adds a connection that speaks p and has the given flags.
func (f *redisLoop) dialSpeaking(p Protocol, flags flags) *conn {
	c := f.dial()
	c.flags |= flags
	f.requests.SetProtocol(f.loop, c, p)
	return c
}

// sendRaw is like send for input in any protocol.
func (f *redisLoop) sendRaw(c *conn, input string) {
	f.mu.Lock()
	f.input(c, []byte(input))
	f.mu.Unlock()
	f.turn()
}

func TestListenerThatClosesItsSideIsClosedAfterItsLastAnswer(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialSpeaking(lineProtocol{}, listensOnly)
	id, got := c.id, f.got[c.fd]
	f.engine.full[c.fd] = true
	f.sendRaw(c, "w<1>\n")
	f.handleEOF(c)
	f.runJobs()

	f.engine.makeWritable(f.loop, c)
	f.turn()
	if isOpen := f.find(id) != nil; isOpen || got.String() != "<1>" {
		t.Errorf("the client got %q, and is still connected: %v; want the answer and the end", got, isOpen)
	}
}

func TestConnectionThatMayBeHandedOverIsReadAfterItsAnswer(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialSpeaking(lineProtocol{}, mayHandOver)
	f.sendRaw(c, "w<1>\n")
	f.runJobs()
	f.turn()

	f.want(c, "<1>")
	if c.flags&paused != 0 {
		t.Error("the connection is paused, so its next request would never be read")
	}
}

// congestedKeys has full input queues until somebody waits for room.
type congestedKeys struct {
	Keys
	hasRoom bool
}

func (k *congestedKeys) IsFull() bool { return !k.hasRoom }
func (k *congestedKeys) AwaitRoom()   { k.hasRoom = true }

func TestRequestOfListenerContinuesWhenQueuesHaveSpace(t *testing.T) {
	t.Parallel()
	for _, isNotified := range []bool{true, false} {
		f := newRedisLoop(t)
		keys := &congestedKeys{Keys: f.hub}
		f.g.cfg.Keys = keys
		c := f.dialSpeaking(&readFunc{read: func(s Session, in []byte, do *Step) int {
			if !s.HasQueueSpace() {
				do.Later = true
				return 0
			}
			return lineProtocol{}.Read(s, in, do)
		}}, listensOnly)

		f.sendRaw(c, "i<1>\n")
		f.want(c, "")
		if isNotified {
			f.runJobs()
		} else {
			keys.hasRoom = true
			f.requests.CallDue(f.loop, c)
			f.turn()
		}
		f.want(c, "<1>")
	}
}

func TestHTTPPublisherIsNotReadWhileQueuesAreFull(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.g.cfg.Keys = &congestedKeys{Keys: f.hub}
	c := f.dialSpeaking(lineProtocol{}, mayHandOver)
	f.sendRaw(c, "i<1")
	if c.flags&paused == 0 {
		t.Error("the connection is read although the queues are full")
	}
	f.runJobs()
	if c.flags&paused != 0 {
		t.Error("the connection is not read although the queues have space")
	}
}

func TestFullPipelineContinuesWhenHalfOfItIsAnswered(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialSpeaking(lineProtocol{}, 0)
	for _, pushes := range []int{maxPushesInProgress, maxPushesInProgress/2 + 1, maxPushesInProgress / 2} {
		c.ensureRequestState().pushes = pushes
		if got, want := f.requests.mayStart(f.loop, c), pushes == maxPushesInProgress/2; got != want {
			t.Errorf("with %d pushes in progress, a request may start: %t, want %t", pushes, got, want)
		}
	}
}

func TestProtocolLearnsThatItHasSeenTheStartOfARequest(t *testing.T) {
	t.Parallel()
	f, isPartial := newRedisLoop(t), false
	c := f.dialSpeaking(&readFunc{read: func(s Session, _ []byte, _ *Step) int {
		isPartial = s.IsPartial()
		return 0
	}}, listensOnly)
	f.sendRaw(c, "first part")
	f.sendRaw(c, "second part")
	if !isPartial {
		t.Error("IsPartial() = false for the second part, want true")
	}
}

func TestClientThatItsProtocolFindsSlowIsClosedWithoutLingering(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	id := f.dialSpeaking(&readFunc{read: func(_ Session, in []byte, do *Step) int {
		do.Close = Slow
		return len(in)
	}}, 0).id
	f.sendRaw(f.find(id), "request")
	if got := f.g.Stats.Closed[Slow].Load(); got != 1 || f.find(id) != nil {
		t.Errorf("%d slow connections are closed, want this one", got)
	}
}

func TestEndOfPushesClosesNoListener(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	listener, publisher := f.dialSpeaking(lineProtocol{}, listensOnly), f.dialSpeaking(lineProtocol{}, 0)
	f.sendRaw(listener, "w<1>\n")
	f.sendRaw(publisher, "w<1>\n")
	f.requests.Stop()
	f.runJobs()
	if listener.isClosing() || publisher.why != Shutdown {
		t.Errorf("the listener is closed for %q and the publisher for %q, want only the publisher", listener.why, publisher.why)
	}
}

func TestDueCallDoesNotEndBlockedRead(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dial()
	f.send(c, "XREAD BLOCK 60000 STREAMS k $")
	f.runJobs()
	f.requests.CallDue(f.loop, c)
	f.expireReads()
	f.want(c, "*-1\r\n")
}

func TestAtMostFourNewlinesAfterAPostAreSkipped(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]string{"\r\nGET": "GET", "\r\n": "", "\r\n\r\n\r\nGET": "\r\nGET"} {
		if got := trimPostNewlines([]byte(input)); string(got) != want {
			t.Errorf("trimPostNewlines(%q) = %q, want %q", input, got, want)
		}
	}
}
