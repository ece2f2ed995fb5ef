package gateway

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/gateway/poll"
)

func TestSocketGetsLessAsMemoryFills(t *testing.T) {
	t.Parallel()
	const eighth, large, slow, fast = 1 << 20, 100_000, 4 << 10, 64 << 10
	for _, tt := range []struct {
		name                   string
		estimate, held, window int64
		hasWaited              bool
		wanted, want           int
		systemCalls            int
	}{
		{name: "the first quarter", window: slow, wanted: large, want: large, systemCalls: 2},
		{name: "the end of the first quarter", estimate: 2*eighth - 5000, wanted: large, want: 5000, systemCalls: 2},
		{name: "a silent client", estimate: 3 * eighth, wanted: large, want: smallWrite, systemCalls: 2},
		{name: "a client that receives", estimate: 3 * eighth, window: fast, wanted: large, want: smallWrite + fast, systemCalls: 2},
		{name: "mostly overhead", estimate: 3 * eighth, held: smallWrite - packetOverhead + 1, wanted: large, systemCalls: 2},
		{name: "a small write in the last eighth", estimate: 7 * eighth, wanted: smallWrite, want: smallWrite, systemCalls: 1},
		{name: "a larger write in the last eighth", estimate: 7 * eighth, window: fast, wanted: smallWrite + 1},
		{name: "the limit", estimate: 8 * eighth, wanted: 1},
		{name: "after a wait, on a slow link", hasWaited: true, window: slow, wanted: large, want: smallWrite + slow, systemCalls: 2},
		{name: "after a wait, on a fast link", hasWaited: true, window: fast, wanted: large, want: large, systemCalls: 2},
		{name: "after a wait, on an unknown link", hasWaited: true, wanted: large, want: large, systemCalls: 2},
	} {
		systemCalls := 0
		sb := &socketBudget{
			isDue: make(chan struct{}, 1),
			memoryOf: func(int32) int64 {
				systemCalls++
				return tt.held
			},
			progressOf: func(int32) poll.Progress {
				systemCalls++
				return poll.Progress{Window: tt.window}
			},
		}
		sb.limit.Store(8 * eighth)
		sb.estimate.Store(tt.estimate)

		if got := sb.Allow(1, tt.wanted, tt.hasWaited); got != tt.want || systemCalls != tt.systemCalls {
			t.Errorf("%s: Allow() = %d after %d system calls, want %d after %d", tt.name, got, systemCalls, tt.want, tt.systemCalls)
		}
		if want := tt.want < tt.wanted; sb.IsShort() != want || (len(sb.isDue) > 0) != want {
			t.Errorf("%s: IsShort() = %v with %d measurements due, want %v", tt.name, sb.IsShort(), len(sb.isDue), want)
		}
	}
}

func TestStalledClientIsClosedOnlyForMemoryThatOthersNeed(t *testing.T) {
	t.Parallel()
	const most, all, largeQueue = testSocketLimit/4*3 + 1, testSocketLimit, testMemoryLimit/2 + 1
	longStalled := poll.Progress{IsBlocked: true, Stalled: maxMemoryWait}
	for _, tt := range []struct {
		name                             string
		client                           poll.Progress
		measured, held                   int64
		queued                           uint32
		isOver, pushesWait, catchUpsWait bool // isOver refers to the shortage
		want                             error
	}{
		{name: "most of the sockets", client: stalledClient, measured: most, held: most, want: errFullSockets},
		{name: "part of the sockets", client: stalledClient, measured: most, held: most - 1},
		{name: "the last measurement has found room", client: stalledClient, held: most},
		{name: "no shortage", client: stalledClient, measured: most, held: most, isOver: true},
		{name: "a client that reads", client: slowClient, measured: most, held: most},
		{name: "a brief pause", client: poll.Progress{IsBlocked: true, Stalled: briefStall / 2}, measured: most, held: most},
		{name: "a vanished client", client: vanishedClient, measured: most, held: most, want: errFullSockets},
		{name: "a tunnel", client: tunnelClient, measured: most, held: most},
		{name: "a tunnel, and no reserve", client: tunnelClient, measured: all, held: all, want: errFullSockets},

		{name: "a queue, and nobody waits", client: longStalled, measured: most, queued: largeQueue},
		{name: "a queue, and pushes wait", client: stalledClient, queued: largeQueue, pushesWait: true, want: errFullQueues},
		{name: "a small queue, and pushes wait", client: stalledClient, queued: largeQueue / 2, pushesWait: true},
		{name: "a queue, and catch-ups wait", client: stalledClient, queued: largeQueue, catchUpsWait: true},
		{name: "a small old queue, and catch-ups wait", client: longStalled, queued: largeQueue / 2, catchUpsWait: true},
		{name: "an old queue, and catch-ups wait", client: longStalled, queued: largeQueue, catchUpsWait: true, want: errFullQueues},
	} {
		runWithKernel(t, tt.name, func(t *testing.T, k *fakeKernel) {
			fd := k.join("o", tt.client)
			k.run(1)
			l, g := k.f.loop, k.f.loop.g
			k.held[fd] = tt.held
			k.conn(fd).out = &outputQueue{chunks: []chunk{{own: tt.queued}}}
			l.sockets.Count(l, k.conn(fd), 0)
			g.sockets.measured.Store(tt.measured)
			if !tt.isOver {
				g.sockets.shortAt.Store(time.Now().UnixNano())
			}
			if tt.pushesWait {
				g.memory.UnsentBytes.Store(g.memory.FanoutLimit() + 1)
			}
			if tt.catchUpsWait {
				g.Stats.WaitingForMemory.Store(1)
			}

			done := make(chan bool, 1)
			go func() {
				g.sockets.closeStalled(t.Context())
				done <- true
			}()
			for synctest.Wait(); len(done) == 0; synctest.Wait() {
				l.runTasks(turnBudget)
			}
			if got := g.CheckSockets(); !errors.Is(got, tt.want) {
				t.Errorf("the cause of the last close is %v, want %v", got, tt.want)
			}
		})
	}
}

func TestSocketsHaveNoLimitIfTheirMemoryCannotBeMeasured(t *testing.T) {
	t.Parallel()
	var sb socketBudget
	sb.SetLimit(1 << 20)
	if !sb.HasPlenty(1 << 30) {
		t.Errorf("the limit is %d bytes, want none", sb.Limit())
	}
}

func TestClosingOfStalledClientsIsReportedForTenMinutes(t *testing.T) {
	t.Parallel()
	g := newIdleGateway(Config{})
	for age, want := range map[time.Duration]error{time.Minute: errFullQueues, 11 * time.Minute: nil} {
		g.sockets.lastClose.Store(&stalledClose{time.Now().Add(-age), errFullQueues})
		if got := g.CheckSockets(); got != want {
			t.Errorf("after %v, CheckSockets() = %v, want %v", age, got, want)
		}
	}
}

func TestStalledHTTPConnectionIsCountedAndLoggedWhenItIsClosed(t *testing.T) {
	t.Parallel()
	f, s := newPipeStream(t, 0)
	var log strings.Builder
	f.g.sockets.log = slog.New(slog.NewTextHandler(&log, nil))
	f.g.sockets.close(busySocket{http: s.httpConn}, errFullSockets)
	if !strings.Contains(log.String(), "stopped reading") {
		t.Errorf("the log is %q, want a warning", log.String())
	}
	if got := f.g.Stats.Closed[Memory].Load(); got != 1 {
		t.Errorf("%d connections are counted as closed for memory, want 1", got)
	}
}

func TestFullSocketsAreMeasuredAgainOnlyAfterEnoughOutput(t *testing.T) {
	t.Parallel()
	const limit = 16 << 20
	for written, want := range map[int]int{limit / 16: 0, limit/16 + 1: 1} {
		sb := &socketBudget{isDue: make(chan struct{}, 1)}
		sb.limit.Store(limit)
		sb.estimate.Store(limit)
		sb.measured.Store(limit)
		sb.Charge(written)
		if got := len(sb.isDue); got != want {
			t.Errorf("after %d bytes, %d measurements are due, want %d", written, got, want)
		}
	}
}

func TestShortageEndsWhenNoOutputHasWaitedForAWhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var sb socketBudget
		sb.noteShortage()
		for _, want := range []bool{true, false} {
			time.Sleep(shortagePeriod)
			sb.endShortage(sb.shortAt.Load())
			if got := sb.IsShort(); got != want {
				t.Errorf("IsShort() = %t, want %t", got, want)
			}
		}
	})
}
