package gateway

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func TestDrainWaitsBrieflyForAFirstPage(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		r        catchUp
		patience time.Duration
		want     bool
	}{
		{"a read", catchUp{waitsFor: forRead}, time.Hour, true},
		{"an empty page", catchUp{waitsFor: forEmptyPage}, time.Hour, true},
		{"a wait for memory", catchUp{waitsFor: forMemory}, time.Hour, false},
		{"a later page", catchUp{waitsFor: forRead, started: true}, time.Hour, false},
		{"a read that takes too long", catchUp{waitsFor: forRead}, -time.Hour, false},
	} {
		p := &pacer{patientUntil: time.Now().Add(tt.patience)}
		if got := p.postpones(&conn{aux: &aux{catchUp: &tt.r}}); got != tt.want {
			t.Errorf("%s: postpones() = %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestDrainDisconnectsOnlyBackendsThatSubscribe(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	for request, want := range map[string]bool{"PING": false, "SUBSCRIBE k": true} {
		c := f.dial()
		f.send(c, request)
		if got := f.drain.mustDisconnect(c); got != want {
			t.Errorf("after %s, mustDisconnect() = %t, want %t", request, got, want)
		}
	}
}

func TestDrainDoesNotHurryForSubscribersThatHaveLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		plan := DrainPlan{Deadline: time.Now().Add(time.Second)}
		p := &pacer{loops: loopSet{newFakeLoop(t.Fatalf).loop}, plan: plan, rate: 10, left: []int{1000}}
		if !p.runRound(t.Context()) || p.rate != 10 {
			t.Errorf("the rate is %d after a round, want 10", p.rate)
		}
	})
}

func TestDrainSearchesManyConnectionsOverSeveralTurns(t *testing.T) {
	t.Parallel()
	l, ln, done := newFakeLoop(t.Fatalf).loop, new(Listener), make(chan struct{}, 1)
	for fd := range int32(maxVisitsPerTurn + 2) {
		l.add(ln, fd)
	}
	l.drain.disconnectSome(l, 1, new(pacer), done)
	if len(done) > 0 {
		t.Error("the search has ended in its first turn")
	}
	if l.runTasks(turnBudget); len(done) == 0 {
		t.Error("the search has not ended in its second turn")
	}
}

// newLoopToDrain returns a loop with the given number of subscribers.
func newLoopToDrain(t *testing.T, subscribers int) *redisLoop {
	f := newRedisLoop(t)
	f.g.loops = loopSet{f.loop}
	for range subscribers {
		f.subscribeWith(Join{Encoding: plain{}})
	}
	return f
}

func TestDrainKeepsItsRateUntilItIsCanceled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newLoopToDrain(t, 5)
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		f.g.Drain(ctx, DrainPlan{Rate: 1})
		if n := f.g.Stats.Drained.Load(); n != 2 {
			t.Errorf("%d subscribers were disconnected in 1.5 seconds, want 2", n)
		}
	})
}

func TestCanceledDrainReportsNoIncompleteCount(t *testing.T) {
	t.Parallel()
	f := newLoopToDrain(t, 1)
	f.mu.Lock() // The loop is too busy to count its subscribers.
	defer f.mu.Unlock()
	f.g.Drain(canceledContext(), DrainPlan{Progress: func(left, _ int) {
		t.Errorf("the drain reports that %d subscribers are left, want no report", left)
	}})
}

func TestDrainSpreadsALargeRoundOverSeveralTurns(t *testing.T) {
	t.Parallel()
	const subscribers = publisherWrites + 1
	f := newLoopToDrain(t, subscribers)
	f.drain.disconnectSome(f.loop, subscribers, new(pacer), make(chan struct{}, 1))
	first := f.g.Stats.Drained.Load()
	f.turn()
	if all := f.g.Stats.Drained.Load(); first != publisherWrites || all != subscribers {
		t.Errorf("%d subscribers were disconnected at first and %d in all, want %d and %d", first, all, publisherWrites, subscribers)
	}
}

func TestDrainCountsAClientOnceWhileItAwaitsTheLastPong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, _ := newPositionsLoop(t)
		defer f.g.askers.Stop()
		c := f.joinTemporary()
		f.pushForID()
		f.drain.disconnect(f.loop, c, 0)
		f.drain.disconnect(f.loop, c, 0)
		if n := f.g.Stats.Drained.Load(); n != 1 || c.isClosing() {
			t.Errorf("the client is counted %d times and isClosing() = %t, want 1 and false", n, c.isClosing())
		}
	})
}

func TestDrainSkipsAClientThatIsAlreadyBeingDisconnected(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.subscribeWith(Join{Encoding: plain{}})
	c.ensureRequestState().why = Draining // The notice waits for the answer to a request.
	if f.drain.mustDisconnect(c) {
		t.Error("mustDisconnect() = true, want false")
	}
}

func TestResponsesAskClientsToLeaveWithoutKeepAlive(t *testing.T) {
	t.Parallel()
	for isOn, want := range map[bool]string{true: "", false: "close"} {
		g, w := newIdleGateway(Config{}), httptest.NewRecorder()
		g.SetKeepAlive(isOn)
		g.WithKeepAlive(http.NotFoundHandler()).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		if got := w.Header().Get("Connection"); got != want {
			t.Errorf("after SetKeepAlive(%t), the header Connection is %q, want %q", isOn, got, want)
		}
	}
}
