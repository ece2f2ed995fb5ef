package gateway

import (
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
