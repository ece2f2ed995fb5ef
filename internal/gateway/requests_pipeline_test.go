package gateway

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
	"gopush/internal/wire/ws"
)

// lineProtocol has one request in each line, such as "w<7>xxx". The first byte says how the request
// is answered, and the answer is the number in its brackets.
type lineProtocol struct{ PushOnly }

func (lineProtocol) Read(_ Session, in []byte, do *Step) int {
	line, _, isComplete := bytes.Cut(in, []byte("\n"))
	if !isComplete {
		return 0
	}
	answer := string(bytes.TrimRight(line[1:], "x"))
	switch line[0] {
	case 'l': // The answer is too long for the loop's buffer.
		answer += strings.Repeat("x", maxSpareAnswers)
		fallthrough
	case 'w':
		do.Job.Work = func(_ context.Context, dst []byte) ([]byte, func(Session)) { return append(dst, answer...), nil }
	default:
		do.Reply = append(do.Reply, answer...)
	}
	return len(line) + 1
}

func (lineProtocol) Due(Session, *Step)                                          {}
func (lineProtocol) Bye(_ Session, dst []byte, _ Reason, _ time.Duration) []byte { return dst }
func (lineProtocol) Subprotocol(*http.Request) string                            { return "" }
func (lineProtocol) Opened(Session, *http.Request, *Step)                        {}
func (lineProtocol) Closing(Session, Reason) (code int, text string)             { return 0, "" }
func (lineProtocol) MaxMessage(*Limits) int                                      { return 1 << 20 }

const maxLinePadding = 3 * maxUnread

// randomLines returns the input of a client in units, which are lines or frames, and the answers.
func randomLines(r *rand.Rand, hasFrames bool) (units [][]byte, answers []string) {
	var text []byte
	for i := range 30 {
		answers = append(answers, fmt.Sprintf("<%d>", i))
		padding := strings.Repeat("x", []int{0, 0, 0, r.IntN(maxLinePadding)}[r.IntN(4)])
		text = fmt.Appendf(text, "%c<%d>%s\n", "iiiwwwl"[r.IntN(7)], i, padding)
		switch isLast := i == 29; {
		case !hasFrames:
			units, text = append(units, text), nil
		case isLast || len(text) > maxLinePadding || r.IntN(3) > 0:
			units, text = append(units, randomFrames(r, text)...), nil
		}
	}
	return units, answers
}

// randomFrames returns a message as one or more fragments, with pings between them.
func randomFrames(r *rand.Rand, text []byte) (frames [][]byte) {
	for op := ws.Text; len(text) > 0; op = ws.Continuation {
		n := min(len(text), 1+r.IntN(2*len(text)))
		frames = append(frames, clientFrame(op, n == len(text), text[:n]))
		text = text[n:]
		if r.IntN(4) == 0 {
			frames = append(frames, clientFrame(ws.Ping, true, nil))
		}
	}
	return frames
}

// clientFrame returns a frame whose mask is zero.
func clientFrame(op ws.Op, isFinal bool, payload []byte) []byte {
	frame := ws.AppendFrame(nil, op, false, payload)
	if !isFinal {
		frame[0] &^= 0x80
	}
	frame[1] |= 0x80
	return slices.Insert(frame, len(frame)-len(payload), 0, 0, 0, 0)
}

// cutIntoReads cuts the input into the results of reads, many of which end with a unit.
func cutIntoReads(r *rand.Rand, units [][]byte) (reads [][]byte) {
	var rest []byte
	for i, unit := range units {
		rest = append(rest, unit...)
		if i < len(units)-1 && r.IntN(2) == 0 {
			continue
		}
		for len(rest) > 0 {
			n := min(len(rest), readBufferSize, 1+r.IntN(2*maxUnread))
			reads, rest = append(reads, rest[:n]), rest[n:]
		}
		rest = nil
	}
	return reads
}

// Reads, finished work, a full socket and a busy loop occur in any order. Every request is answered
// in order, even if the client closes its side after the last one.
func TestEveryOrderOfEventsAnswersAPipeline(t *testing.T) {
	t.Parallel()
	seed := testenv.Seed(t)
	for name, flags := range map[string]flags{"TCP": 0, "WebSocket": isWebSocket, "subscriber": isWebSocket | listensOnly} {
		t.Run(name, func(t *testing.T) {
			for round := range testenv.Seeds(240) {
				if err := runPipeline(t, rand.New(rand.NewPCG(seed, round)), flags); err != nil {
					t.Fatalf("round %d: %v", round, err)
				}
			}
		})
	}
}

func runPipeline(t *testing.T, r *rand.Rand, flags flags) error {
	f := newFakeLoop(t.Fatalf)
	l := f.loop
	limits := testLimits()
	limits.MaxPendingBytes = 1 << 30
	l.g.SetLimits(limits)
	var output []byte
	f.engine.onWrite = func(_ int32, b []byte) { output = append(output, bytes.ReplaceAll(b, []byte("xxxxxxxx"), nil)...) }

	c := l.add(&Listener{}, 1)
	c.flags |= flags
	l.requests.SetProtocol(l, c, lineProtocol{})
	units, want := randomLines(r, flags&isWebSocket != 0)
	reads, closes := cutIntoReads(r, units), r.IntN(2) == 0

	// read does what an engine does when the socket is readable, and reports whether it was.
	read := func() bool {
		switch {
		case c.flags&paused != 0 || c.hasEnded():
			return false
		case len(reads) > 0:
			l.handleRead(c, reads[0])
			reads = reads[1:]
		case closes:
			closes = false
			l.handleEOF(c)
		default:
			return false
		}
		return true
	}
	turn := func() {
		l.requests.NewTurn()
		l.requests.ContinueScheduled(l)
		l.sender.Flush(l)
	}
	finishWork := func() bool {
		hadJob := f.runJob()
		if l.jobs.HasWork() { // A long reply is applied at the end of a turn.
			l.jobs.ApplyResults(l, maxResultEffortPerTurn)
		} else {
			l.Flush()
		}
		return hadJob
	}
	events := []func(){
		func() { read() },
		func() { read(); read(); read() },
		turn,
		func() { finishWork() },
		func() { l.requests.AddEffort(maxEffortPerTurn) }, // Other connections use up the turn.
		func() { f.engine.full[c.fd] = flags&listensOnly == 0 },
		func() { f.engine.makeWritable(l, c) },
	}
	for range r.IntN(600) {
		if c.state == open && !c.hasEnded() {
			events[r.IntN(len(events))]()
		}
	}
	for isBusy := true; isBusy && c.state == open && !c.hasEnded(); {
		f.engine.makeWritable(l, c)
		turn()
		isBusy = read() || finishWork() || l.hasWork()
	}
	l.sender.Flush(l)

	if got := regexp.MustCompile(`<\d+>`).FindAllString(string(output), -1); !slices.Equal(got, want) {
		return fmt.Errorf("got the answers %v with %d reads left, want %v", got, len(reads), want)
	}
	return nil
}

// While requests wait, reading stays paused. The engine "net" reads as soon as a pause ends, so
// even a short interruption would let the input grow with each request.
func TestWaitingFramesKeepReadingPaused(t *testing.T) {
	t.Parallel()
	f := newFakeLoop(t.Fatalf)
	engine := &resumeCounter{fakeEngine: f.engine}
	f.loop.poll, f.engine.onWrite = engine, func(int32, []byte) {}
	c := f.loop.add(&Listener{}, 1)
	c.flags |= isWebSocket
	f.loop.requests.SetProtocol(f.loop, c, lineProtocol{})

	f.loop.input(c, bytes.Repeat(clientFrame(ws.Text, true, []byte("w<1>\n")), maxUnread))
	for range 10 {
		f.runJob()
		f.turn()
	}
	if c.flags&paused == 0 || engine.resumes > 0 {
		t.Errorf("reading was resumed %d times although %d bytes wait", engine.resumes, c.unread())
	}
}

type resumeCounter struct {
	*fakeEngine
	resumes int
}

func (e *resumeCounter) updateReading(c *conn) {
	if c.flags&paused == 0 {
		e.resumes++
	}
}
