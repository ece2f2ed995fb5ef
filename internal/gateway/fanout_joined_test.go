package gateway

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/wire/ws"
)

// joinable and joinablePatching are Joinable. Their messages already end with a separator.
type (
	joinable         struct{ plain }
	joinablePatching struct{ patching }
)

func (joinable) AppendSeparator(dst []byte) []byte         { return dst }
func (joinablePatching) AppendSeparator(dst []byte) []byte { return dst }
func (joinable) JoinsFor(Session) bool                     { return true }
func (joinablePatching) JoinsFor(Session) bool             { return true }

// addViewers adds WebSocket subscribers of the key "k" that have compression, and returns the last.
func (f *redisLoop) addViewers(count int, j Join) (last *conn) {
	for range count {
		last = f.subscribeWith(j)
		last.flags |= isWebSocket | deflates
	}
	return last
}

// pushComments posts short messages, of which every second one is red.
func (f *redisLoop) pushComments(count int) {
	for i := range count {
		f.pushColored(fmt.Sprint("what a save by number ", i), []string{"red", "blue"}[i%2], 0)
	}
}

// takeFrames returns the decompressed frames that c has got since the last call.
func (f *redisLoop) takeFrames(c *conn) (all []string) {
	parser := &ws.Parser{MaxMessage: 1 << 20, Client: true}
	for got := f.got[c.fd]; got.Len() > 0; {
		m, n, _, err := parser.Next(got.Bytes(), nil, true)
		if err != nil || n == 0 {
			f.t.Fatalf("the output %.40q is no frame: %v", got, err)
		}
		all = append(all, string(m.Payload))
		got.Next(n)
	}
	return all
}

func TestMessagesAreJoinedOnlyWhereItPays(t *testing.T) {
	t.Parallel()
	all, red := Join{Encoding: joinable{}}, Join{Encoding: joinable{}, Filter: colorFilter("red")}
	deltas := Join{Encoding: joinablePatching{patching{count: new(int)}}}
	for name, tt := range map[string]struct {
		join                     Join
		viewers, others          int
		interval                 time.Duration
		lacksCompression         bool
		comments, expectedFrames int
	}{
		"crowd":               {join: all, viewers: minJoiningAudience, comments: 40, expectedFrames: 1},
		"small room":          {join: all, viewers: minJoiningAudience - 1, comments: 40, expectedFrames: 40},
		"with an interval":    {join: all, viewers: minJoiningAudienceWithInterval, interval: 1, comments: 40, expectedFrames: 1},
		"too small for that":  {join: all, viewers: minJoiningAudienceWithInterval - 1, interval: 1, comments: 40, expectedFrames: 40},
		"few bytes":           {join: all, viewers: minJoiningAudience, interval: 1, comments: 3, expectedFrames: 3},
		"few deliveries":      {join: all, viewers: minJoiningAudience, comments: 15, expectedFrames: 15},
		"no compression":      {join: all, viewers: minJoiningAudience, lacksCompression: true, comments: 40, expectedFrames: 40},
		"another protocol":    {join: Join{Encoding: plain{}}, viewers: minJoiningAudience, comments: 40, expectedFrames: 40},
		"common filter":       {join: red, viewers: minJoiningAudience, comments: 40, expectedFrames: 1},
		"rare filter":         {join: red, viewers: 1, others: minJoiningAudience, comments: 40, expectedFrames: 20},
		"crowd with deltas":   {join: deltas, viewers: minJoiningAudience, comments: 40, expectedFrames: 1},
		"viewer with deltas":  {join: deltas, viewers: 1, others: minJoiningAudience, comments: 40, expectedFrames: 40},
		"more than one write": {join: all, viewers: minJoiningAudience, comments: 2 * maxPassMessages, expectedFrames: 2},
	} {
		f := newRedisLoop(t)
		limits := testLimits()
		limits.Namespaces = namespace.New(namespace.Defaults{}, namespace.Namespace{SendInterval: &tt.interval})
		f.g.SetLimits(limits)
		f.addViewers(tt.others, all)
		c := f.addViewers(tt.viewers, tt.join)
		if tt.lacksCompression {
			c.flags &^= deflates
		}

		f.pushComments(tt.comments)
		f.turn()
		if got := len(f.takeFrames(c)); got != tt.expectedFrames {
			t.Errorf("%s: a viewer got %d frames, want %d", name, got, tt.expectedFrames)
		}
	}
}

// Each viewer has a twin without compression, whose messages are never joined. Some pairs subscribe
// in the middle of a pass, or lack the base of a patch.
func TestJoinedFramesHaveTheSameMessages(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		f := newRedisLoop(t)
		limits := testLimits()
		limits.Namespaces = namespace.New(namespace.Defaults{}, namespace.Namespace{SendInterval: new(time.Nanosecond)})
		f.g.SetLimits(limits)
		deltas := joinablePatching{patching{count: new(int)}}
		joins := []Join{{Encoding: joinable{}}, {Encoding: joinable{}, Filter: colorFilter("red")}, {Encoding: deltas}, {Encoding: deltas, Filter: colorFilter("red")}}
		var pairs [][2]*conn
		addPair := func(j Join) {
			viewer, twin := f.addViewers(1, j), f.addViewers(1, j)
			twin.flags &^= deflates
			pairs = append(pairs, [2]*conn{viewer, twin})
		}
		for _, j := range slices.Repeat(joins, minJoiningAudienceWithInterval/2) {
			addPair(j)
		}

		for range 3 {
			for _, size := range rapid.SliceOfN(rapid.SampledFrom([]int{1, 200, 200, 200, 480, 600, -1}), 1, 12).Draw(rt, "sizes") {
				if size < 0 {
					addPair(rapid.SampledFrom(joins).Draw(rt, "join"))
				} else {
					f.pushColored(strings.Repeat("x", size), rapid.SampledFrom([]string{"red", "red", "blue"}).Draw(rt, "color"), 0)
				}
			}
			f.turn()
		}

		for i, pair := range pairs {
			got, want := strings.Join(f.takeFrames(pair[0]), ""), strings.Join(f.takeFrames(pair[1]), "")
			if got != want {
				rt.Fatalf("viewer %d got\n%s\nwant\n%s", i, got, want)
			}
		}
	})
}

// leavingOut is a protocol whose clients are left out of the messages that name their number.
type leavingOut struct{ answering }

func (leavingOut) Excludes(s Session, except uint64) bool { return uint64(s.c.index) == except }

func TestJoinedFrameIsNotSentToExcludedSender(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	viewer, sender := f.addViewers(minJoiningAudience, Join{Encoding: joinable{}}), f.dialWith(leavingOut{})
	f.subs.Subscribe(f.loop, sender, []Join{{Key: "k", Encoding: joinable{}}})
	sender.flags |= isWebSocket | deflates

	f.pushComments(40)
	f.mu.Lock()
	f.hub.Publish(t.Context(), []message.Push{{Key: "k", Payload: []byte("own"), Meta: &message.Meta{Except: uint64(sender.index)}}})
	f.mu.Unlock()
	f.turn()

	if got := f.takeFrames(viewer); len(got) != 1 || !strings.HasSuffix(got[0], " own\n") {
		t.Errorf("a viewer got %q, want one frame with all messages", got)
	}
	// A compression for the sender alone would not pay.
	if got := f.takeFrames(sender); len(got) != 40 || strings.HasSuffix(got[39], " own\n") {
		t.Errorf("the sender got %q, want a frame for each message but its own", got)
	}
}

func TestJoinedFrameStaysSmall(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.addViewers(minJoiningAudience, Join{Encoding: joinable{}})
	for _, size := range slices.Concat(slices.Repeat([]int{450}, 600), []int{300 << 10, 450}) {
		f.pushColored(strings.Repeat("x", size), "red", 0)
	}
	f.turn()

	for _, frame := range f.takeFrames(c) {
		if count := strings.Count(frame, "\n"); count > 1 && len(frame) > 128<<10 {
			t.Errorf("a frame has %d messages with %d bytes", count, len(frame))
		}
	}
}

func TestPauseAfterJoinedFramesIsTheirShareOfPass(t *testing.T) {
	t.Parallel()
	set := &subscriberSet{pass: new(fanoutPass)}
	for index := range uint32(100) {
		set.add(index + 1)
	}
	for _, tt := range []struct {
		joinedWrites  int
		elapsed, want time.Duration
	}{
		{0, 40 * time.Millisecond, 0},
		{25, 40 * time.Millisecond, 10 * time.Millisecond},
		{100, 40 * time.Millisecond, 40 * time.Millisecond},
		// Subscribers have left during the pass.
		{200, 40 * time.Millisecond, 40 * time.Millisecond},
		{100, minPassForPause - 1, 0},
		{100, time.Hour, maxJoinedPause},
	} {
		set.pass.joinedWrites = tt.joinedWrites
		if got := set.pauseAfterJoined(tt.elapsed); got != tt.want {
			t.Errorf("after a pass of %v with %d joined writes, the pause is %v, want %v", tt.elapsed, tt.joinedWrites, got, tt.want)
		}
	}
}

func TestLongMessageThatDoesNotShrinkKeepsItsFrame(t *testing.T) {
	t.Parallel()
	f, noise := newRedisLoop(t), make([]byte, 2*minCompressedBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	c := f.addViewers(minJoiningAudience, Join{Encoding: joinable{}})
	c.flags |= isBinary

	f.pushComments(20)
	f.pushColored(string(noise), "red", 0)
	f.pushComments(20)
	f.turn()
	if got := len(f.takeFrames(c)); got != 3 {
		t.Errorf("a viewer got %d frames, want 3", got)
	}
}

func TestFramesAreNotCopiedIfNoneAreJoined(t *testing.T) {
	t.Parallel()
	short := &frames{bytes: ws.AppendFrame(nil, ws.Text, false, []byte("hi")), starts: []int{0}}
	if got := new(encoder).AppendJoined(nil, joinable{}, short); len(got) > 0 {
		t.Errorf("AppendJoined() = %q, want nothing", got)
	}
}

func TestJoinedWritesCountTowardsThePause(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.addViewers(minJoiningAudience, Join{Encoding: joinable{}})
	f.pushComments(40)
	f.drainQueue()
	f.fanout.Run(f.loop, minJoiningAudience/2)
	if pause := f.subs.Set(c.first.ref).pauseAfterJoined(maxJoinedPause); pause == 0 {
		t.Error("no pause follows a pass with joined frames")
	}
}
