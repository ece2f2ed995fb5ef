package link

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

func newUnconnected(cfg Config) *dialledConn {
	return newDialledConn(newLink(&Links{cfg: cfg}, "n2"), nil, "")
}

// The calls 0 and 2 have timed out, and call 1 waits for two results.
func TestResultsMustContinueTheirCall(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, frame string
		wantErr     error
		wantResults int
	}{
		{"all results", "1 0 7 1 0 8 1 0", nil, 2},
		{"the first result", "1 0 7 1 0", nil, 0},
		{"a call that has left the queue", "0 0 7 1 0", nil, 0},
		{"a call that has ended behind another one", "2 5 7 1 0", nil, 0},
		{"a call that was never made", "3 0 7 1 0", errMalformed, 0},
		{"a skipped result", "1 1 7 1 0", errMalformed, 0},
		{"too many results", "1 0 7 1 0 8 1 0 9 1 0", errMalformed, 0},
		{"an incomplete result", "1 0 7 1 0 8", errMalformed, 0},
		{"an invalid call number", "x 0 7 1 0", errMalformed, 0},
		{"an invalid ID", "1 0 x 1 0", errMalformed, 0},
		{"an empty ID", "1 0  1 0", errMalformed, 0},
		{"an invalid number of subscribers", "1 0 7 1 x", errMalformed, 0},
	} {
		d := newUnconnected(Config{})
		var results []message.Result
		for range 3 {
			d.calls.add(call{pushes: 2, done: func(r []message.Result) { results = r }})
		}
		d.calls.remove(d.calls.at(0))
		d.calls.remove(d.calls.at(2))

		if err := d.handleResults(bytes.Split([]byte(row.frame), []byte(" "))); !errors.Is(err, row.wantErr) {
			t.Errorf("%s: handleResults() = %v, want %v", row.name, err, row.wantErr)
		}
		if len(results) != row.wantResults {
			t.Errorf("%s: the caller got %v, want %d results", row.name, results, row.wantResults)
		}
	}
}

func TestCapacityOfLink(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name                    string
		waiting, unwritten, add int
		want                    error
	}{
		{"there is room", 60, 200, 40, nil},
		{"too much waits for results", 60, 0, 41, message.ErrUnavailable},
		{"too much waits to be written", 0, 201, 1, message.ErrUnavailable},
		{"a large call on an idle link", 0, 0, 1000, nil},
	} {
		d := newUnconnected(Config{MaxQueueBytes: 100})
		d.calls.bytes = row.waiting
		d.queue.size = row.unwritten
		if err := d.checkCapacity(row.add); !errors.Is(err, row.want) {
			t.Errorf("%s: checkCapacity() = %v, want %v", row.name, err, row.want)
		}
	}
}

func TestReadBufferFitsItsInput(t *testing.T) {
	t.Parallel()
	const largest = 4 * readBytes
	for _, row := range []struct {
		name                 string
		size, unparsed, want int
	}{
		{"empty after a large frame", largest, 0, readBytes},
		{"from the listener", 100, 10, readBytes},
		{"mostly free", 2 * readBytes, 10, 2 * readBytes},
		{"mostly used", readBytes, readBytes - 1, 2 * readBytes},
		{"at the limit", largest, largest - 1, largest},
	} {
		in := input{limits: resp.Limits{MaxBytes: largest - readBytes}, buf: make([]byte, row.size), start: 1, end: 1 + row.unparsed}
		want := bytes.Repeat([]byte("x"), row.unparsed)
		copy(in.buf[in.start:], want)

		before := &in.buf[0]
		in.growBuffer()
		if row.size == row.want && &in.buf[0] != before {
			t.Errorf("%s: the buffer is replaced by one of the same size", row.name)
		}
		if len(in.buf) != row.want {
			t.Errorf("%s: the buffer has %d bytes, want %d", row.name, len(in.buf), row.want)
		}
		if !bytes.Equal(in.buf[:in.end], want) {
			t.Errorf("%s: the buffer does not begin with the unparsed bytes", row.name)
		}
	}
}

func TestWhenProcessSeemsToHaveEnded(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name      string
		liveness  liveness
		answering string
		want      bool
	}{
		{"it has never joined", liveness{isRefused: true}, "a", false},
		{"it answers", liveness{joinedInstance: "a"}, "a", false},
		{"it refuses connections", liveness{joinedInstance: "a", isRefused: true}, "a", true},
		{"another process answers", liveness{joinedInstance: "a"}, "b", true},
	} {
		l := &Link{liveness: row.liveness, hello: &Hello{Instance: row.answering}}
		if _, got := l.Ended(); got != row.want {
			t.Errorf("%s: Ended() = %t, want %t", row.name, got, row.want)
		}
	}
}

func TestAnswerFrameHasAtLeastOneValue(t *testing.T) {
	t.Parallel()
	large := string(make([]byte, maxAnswerBytes+1))
	for _, row := range []struct {
		name   string
		values []string
		want   int
	}{
		{"no values", nil, 0},
		{"a large value first", []string{large, "a"}, 1},
		{"a large value later", []string{"a", "b", large}, 2},
		{"many values", make([]string, maxBatch+1), maxBatch},
	} {
		if got := countFitting(row.values); got != row.want {
			t.Errorf("%s: countFitting() = %d, want %d", row.name, got, row.want)
		}
	}
}

func TestClosedLinkHasNoCapacity(t *testing.T) {
	t.Parallel()
	d := newUnconnected(Config{MaxQueueBytes: 100})
	d.closed = errPeerClosed
	if err := d.checkCapacity(1); !errors.Is(err, message.ErrUnreachable) {
		t.Errorf("checkCapacity() = %v, want %v", err, message.ErrUnreachable)
	}
	if _, _, err := d.startRequest("STATS", nil); !errors.Is(err, message.ErrUnreachable) {
		t.Errorf("startRequest() = %v, want %v", err, message.ErrUnreachable)
	}
}

// A command that is dropped silently would leave the peer with a wrong state.
func TestCommandThatFindsTheQueueFullEndsTheLink(t *testing.T) {
	t.Parallel()
	for name, send := range map[string]func(*dialledConn){
		"a notification": func(d *dialledConn) { d.send("UNFOLLOW", []string{"k"}) },
		"a count":        func(d *dialledConn) { d.sendCount("COUNT", "k", 1) },
		"a request":      func(d *dialledConn) { _, _, _ = d.startRequest("STATS", nil) },
	} {
		d := newUnconnected(Config{MaxQueueBytes: 100})
		d.in.conn, _ = net.Pipe()
		d.queue.size = 301

		send(d)
		if err := d.setCloseReason(errPeerClosed); breakReason(err) != QueueFull || d.queue.size != 301 {
			t.Errorf("%s: the link ends with %v and %d queued bytes, want %v and 301", name, err, d.queue.size, errQueueFull)
		}
	}
}

func TestMalformedFramesDoNotReachTheHandler(t *testing.T) {
	t.Parallel()
	for _, frame := range []string{
		"message k 1 0 0 0 0", "message k x 0 0 0 0 p", "pmessage * k 1 0 0 0 0", "receipts 0",
		"followed k", "followed k x", "refused k", "answer 1", "failed 1", `hello {"name":"n2","weight":"x"}`,
		`hello {"name":"n3"}`,
	} {
		if err := newUnconnected(Config{}).handleFrame(bytes.Fields([]byte(frame))); !errors.Is(err, errMalformed) {
			t.Errorf("handleFrame(%s) = %v, want %v", frame, err, errMalformed)
		}
	}
}

type flushIgnorer struct{ Handler }

func (flushIgnorer) Flush() {}

// The calls 0 and 1 have been written, and call 1 has its results.
func TestOnlyWrittenCallsHaveUnknownOutcome(t *testing.T) {
	t.Parallel()
	d := newUnconnected(Config{Handler: flushIgnorer{}})
	want := []error{ErrBroken, nil, message.ErrUnreachable}
	got := make([]error, len(want))
	for i := range want {
		d.calls.add(call{pushes: 1, done: func(r []message.Result) { got[i] = r[0].Err }})
	}
	d.calls.written = 2
	d.calls.remove(d.calls.at(1))

	d.failAll(errPeerClosed)
	for i := range want {
		if !errors.Is(got[i], want[i]) {
			t.Errorf("call %d ends with %v, want %v", i, got[i], want[i])
		}
	}
}

func TestFormOfPushIsOneByte(t *testing.T) {
	t.Parallel()
	for form, want := range map[string]bool{"-1": false, "255": true, "256": false, "18446744073709551617": false} {
		if _, _, got := parsePush(bytes.Fields([]byte("key payload 0 " + form))); got != want {
			t.Errorf("a push with the form %s is valid: %t, want %t", form, got, want)
		}
	}
}

func TestStoresAreComparedOnlyIfBothAreKnown(t *testing.T) {
	t.Parallel()
	for stores, want := range map[[2]string]error{{"a", "b"}: ErrDiffers, {"a", "a"}: nil, {"", "b"}: nil, {"a", ""}: nil} {
		if err := CompareSettings(Hello{Store: stores[0]}, Hello{Store: stores[1]}); !errors.Is(err, want) {
			t.Errorf("with the stores %q, CompareSettings() = %v, want %v", stores, err, want)
		}
	}
}

func TestDifferentStoresNameTheirSetting(t *testing.T) {
	t.Parallel()
	for isPostgres, want := range map[bool]string{false: "redis.address", true: "postgres.url"} {
		err := CompareSettings(Hello{Store: "a", Postgres: isPostgres}, Hello{Store: "b", Postgres: isPostgres})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("CompareSettings() = %v, want it to name %s", err, want)
		}
	}
}

func TestHelloMustHaveTheNameOfTheHandshake(t *testing.T) {
	t.Parallel()
	if _, err := parseHello([]byte(`{"name":"n3"}`), "n2"); !errors.Is(err, errHandshake) {
		t.Errorf("parseHello() = %v, want %v", err, errHandshake)
	}
}

func TestEachMissedBeatIsCountedOnce(t *testing.T) {
	t.Parallel()
	for timeouts, want := range map[int]bool{0: false, 1: false, checksPerBeat: true, checksPerBeat + 1: false} {
		in := input{timeouts: timeouts}
		if _, got := in.missedBeats(); got != want {
			t.Errorf("timeout %d is a missed beat: %t, want %t", timeouts, got, want)
		}
	}
}

func TestWriteHasAtLeastOneChunk(t *testing.T) {
	t.Parallel()
	batch := []chunk{{bytes: make([]byte, writeBytes+1)}, {bytes: make([]byte, 1)}}
	if n, _ := nextWrite(batch); n != 1 {
		t.Errorf("nextWrite() = %d chunks, want 1", n)
	}
}

func TestQueueKeepsNoMemoryOfABurst(t *testing.T) {
	t.Parallel()
	q := &newUnconnected(Config{}).queue
	for range maxSpareChunks + 1 {
		q.addLarge([]byte("x"))
	}
	q.commit(append(q.reserve(1), make([]byte, chunkBytes+1)...))

	taken := q.take(nil, nil, nil)
	if taken[len(taken)-1].pooled {
		t.Error("a buffer that has outgrown its chunk returns to the pool")
	}
	if got := cap(q.full); got > maxSpareChunks {
		t.Errorf("the empty queue has room for %d chunks, want at most %d", got, maxSpareChunks)
	}
}

func TestSecretThatWorkedLastIsTriedFirst(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ current, old, worked, want string }{
		{"new", "old", "new", `["new" "old"]`},
		{"new", "old", "old", `["old" "new"]`},
		{"new", "", "old", `["new"]`},
		{"", "", "old", `[""]`}, // The peer's refusal then explains the problem.
	} {
		var s secrets
		s.set([]byte(row.current), []byte(row.old))
		s.remember("n2", []byte(row.worked))
		if got := fmt.Sprintf("%q", s.candidates("n2")); got != row.want {
			t.Errorf("%+v: candidates() = %s", row, got)
		}
	}
}

func TestEachRequestForAProofGetsItsFullTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := newUnconnected(Config{Beat: time.Second})
		conn, peer := net.Pipe()
		d.in.conn = conn
		d.beginRenewal()
		time.Sleep(time.Second)

		d.beginRenewal()
		started := time.Now()
		io.Copy(io.Discard, peer)
		if got, want := time.Since(started), maxMissedBeats*time.Second; got != want {
			t.Errorf("the link is closed %v after the second request, want %v", got, want)
		}
	})
}

func TestDifferentKindsOfStoreAreNamed(t *testing.T) {
	t.Parallel()
	err := CompareSettings(Hello{Name: "n1", Postgres: true}, Hello{Name: "n2"})
	if want := "node n1 has postgres, node n2 has redis"; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("CompareSettings() = %v, want %q", err, want)
	}
}

func TestCallQueueFreesItsEntriesOnceMostAreUnused(t *testing.T) {
	t.Parallel()
	const calls = 4 * maxUnusedCalls
	var c callQueue
	for range calls {
		c.add(call{done: func([]message.Result) {}})
	}
	for _, step := range []struct{ ended, want int }{{calls / 2, calls}, {calls/2 + 1, calls/2 - 1}, {calls, 0}} {
		for c.first < uint64(step.ended) {
			c.remove(c.at(c.first))
		}
		if got := len(c.list); got != step.want {
			t.Errorf("after %d calls have ended, the queue has %d entries, want %d", step.ended, got, step.want)
		}
	}
	if got := c.at(0); got != nil {
		t.Errorf("at(0) = %+v, want nil", got)
	}
}

func TestNewCountOverwritesQueuedOne(t *testing.T) {
	t.Parallel()
	d := newUnconnected(Config{MaxQueueBytes: 1000})
	d.sendCount("COUNT", "k", 1)
	d.sendCount("COUNT", "k", 2)
	if got, want := string(d.queue.tail.bytes), "*3\r\n$5\r\nCOUNT\r\n$1\r\nk\r\n$10\r\n0000000002\r\n"; got != want {
		t.Errorf("the queue has %q, want %q", got, want)
	}
}

func TestLargePayloadIsQueuedWithoutACopy(t *testing.T) {
	t.Parallel()
	q, payload := &newUnconnected(Config{}).queue, make([]byte, largeBytes)
	q.add([]byte("head"), payload)
	if !slices.ContainsFunc(q.full, func(c chunk) bool { return &c.bytes[0] == &payload[0] }) {
		t.Error("the payload was copied")
	}
}

// stuckConn returns neither data nor an error.
type stuckConn struct{ net.Conn }

func (stuckConn) Read([]byte) (int, error)        { return 0, nil }
func (stuckConn) SetReadDeadline(time.Time) error { return nil }

func TestReadWithoutProgressEndsTheLink(t *testing.T) {
	t.Parallel()
	in := input{conn: stuckConn{}}
	if err := in.fill(); !errors.Is(err, io.ErrNoProgress) {
		t.Errorf("fill() = %v, want %v", err, io.ErrNoProgress)
	}
}

func TestWhichBreakCountsAsTheEndOfAProcess(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name           string
		err            error
		isJoined, want bool
	}{
		{"it has closed the link", errPeerClosed, true, true},
		{"it has fallen silent", errSilent, true, false},
		{"it has left", ErrLeft, false, false},
		{"it has left and joined again", ErrLeft, true, true},
	} {
		l := new(Link)
		l.setHello(Hello{Instance: "a", Joined: true})
		l.setHello(Hello{Instance: "a", Joined: row.isJoined})
		l.recordBreak("a:1", row.err)
		l.recordDial("a:1", true)
		if _, got := l.Ended(); got != row.want {
			t.Errorf("%s, and refuses connections: Ended() = %t, want %t", row.name, got, row.want)
		}
	}
}

func TestFailuresAreCountedByTheirReason(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]RefusalReason{errSecret: BadSecret, errVersion: BadVersion, ErrDiffers: SettingsDiffer, errHandshake: BadHandshake} {
		if got := refusalReason(err); got != want {
			t.Errorf("refusalReason(%q) = %d, want %d", err, got, want)
		}
	}
	for err, want := range map[error]BreakReason{errMalformed: Malformed, errPeerClosed: Closed} {
		if got := breakReason(err); got != want {
			t.Errorf("breakReason(%q) = %d, want %d", err, got, want)
		}
	}
}

func TestSmallChunksShareAWrite(t *testing.T) {
	t.Parallel()
	if n, _ := nextWrite([]chunk{{bytes: []byte("a")}, {bytes: []byte("b")}}); n != 2 {
		t.Errorf("nextWrite() = %d chunks, want 2", n)
	}
}

func TestProcessThatHasLeftStillAcceptsPushes(t *testing.T) {
	t.Parallel()
	for instance, want := range map[string]bool{"a": true, "successor": false} {
		l := new(Link)
		l.setHello(Hello{Instance: "a", Joined: true})
		if got := l.setHello(Hello{Instance: instance}); got != want {
			t.Errorf("the process %s owns no keys, and has ever joined: %t, want %t", instance, got, want)
		}
	}
}

func TestLinkToUnregisteredPeerIsClosedOnlyIfItIsSilent(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for isSilent, want := range map[bool]error{true: errSilent, false: errPeerClosed} {
		d := newUnconnected(Config{})
		d.in.conn, _ = net.Pipe()
		d.isSilent.Store(isSilent)
		d.link.current.Store(d)

		d.link.CloseIfSilent(ctx)
		if err := d.setCloseReason(errPeerClosed); !errors.Is(err, want) {
			t.Errorf("the peer is silent: %t; the link ends with %v, want %v", isSilent, err, want)
		}
	}
}
