package cluster

import (
	"slices"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// departedCaller is a message.Caller that has left.
type departedCaller struct{ message.Caller }

func (departedCaller) HasLeft() bool { return true }

func newBatch(v *view, owner string, pushes ...message.Push) *ownerBatch {
	call := &pushCall{started: time.Now(), results: make([]message.Result, len(pushes))}
	return &ownerBatch{pushCall: call, view: v, owner: owner, pushes: pushes}
}

func TestWhenWaitingBatchFails(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name        string
		refusal     error
		caller      message.Caller
		isReachable bool
		waited      time.Duration
		wantsError  bool
	}{
		{name: "it has time left", waited: time.Minute - 1},
		{name: "its time is up", waited: time.Minute, wantsError: true},
		{name: "the owner returns just in time", waited: time.Minute, isReachable: true},
		{name: "the caller has left", caller: departedCaller{}, isReachable: true, wantsError: true},
		{name: "this node is refused", refusal: errLost, isReachable: true, wantsError: true},
	} {
		k := &Keys{topology: &topology{localNode: &localNode{maxPushWait: time.Minute}}, refusal: new(atomicError)}
		k.refusal.Store(row.refusal)
		p := newBatch(new(view), "n2")
		p.caller = row.caller

		if err := k.findReasonToFail(p, row.isReachable, p.started.Add(row.waited)); (err != nil) != row.wantsError {
			t.Errorf("%s: findReasonToFail() = %v, want an error: %t", row.name, err, row.wantsError)
		}
	}
}

func TestWhenBatchMayWait(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peer string
		age        time.Duration // of this node and its links
		caller     message.Caller
		want       bool
	}{
		{name: "the link has just failed", peer: "ended", want: true},
		{name: "the link failed long ago", peer: "ended", age: time.Minute},
		{name: "the link is up", peer: "starting", age: time.Minute, want: true},
		{name: "no ring is known yet", want: true},
		{name: "no ring is known for long", age: time.Minute},
		{name: "the caller has left", peer: "ended", caller: departedCaller{}},
	} {
		among(t, row.peer, func(t *testing.T, s *surroundings) {
			time.Sleep(row.age)
			k := &Keys{topology: s.topology}
			p := newBatch(s.view.Load(), row.peer, message.Push{Key: "k"})
			p.caller = row.caller
			if err := k.wait(p); (err == nil) != row.want {
				t.Errorf("%s: wait() = %v, want it to wait: %t", row.name, err, row.want)
			}
		})
	}
}

func TestWhichResultsOfALinkAreFinal(t *testing.T) {
	t.Parallel()
	idempotent := message.Push{Key: "k", Expire: time.Minute, IdemKey: []byte("1")}
	for _, row := range []struct {
		name string
		push message.Push
		err  error
		want bool
	}{
		{"it has succeeded", idempotent, nil, false},
		{"the owner has rejected it", idempotent, errLost, false},
		{"it was not sent", message.Push{Key: "k"}, message.ErrUnreachable, true},
		{"it may have arrived, and cannot be repeated", message.Push{Key: "k"}, link.ErrBroken, false},
	} {
		among(t, "owner", func(t *testing.T, s *surroundings) {
			k := &Keys{topology: s.topology}
			p := newBatch(s.view.Load(), "owner", row.push)
			if got := k.retryLater(p, failedResults(1, row.err)); got != row.want {
				t.Errorf("%s: retryLater() = %t, want %t", row.name, got, row.want)
			}
		})
	}
}

func TestNoPushWaitsInAStoppedNode(t *testing.T) {
	t.Parallel()
	var w waitingPushes
	w.stop()
	if w.add(newBatch(new(view), "n2", message.Push{Key: "k"})) {
		t.Error("add() = true, want false")
	}
}

// countingCaller is a message.Caller that counts the calls of NoteWait.
type countingCaller struct {
	message.Caller
	waits int
}

func (c *countingCaller) NoteWait() { c.waits++ }

func TestCallerLearnsOnceThatItsPushesWait(t *testing.T) {
	t.Parallel()
	caller := new(countingCaller)
	call := &pushCall{caller: caller}
	call.noteWait()
	call.noteWait()
	if caller.waits != 1 {
		t.Errorf("the caller is notified %d times, want once", caller.waits)
	}
}

func TestHubLearnsOfPushesThatMayHaveReachedNoOwner(t *testing.T) {
	t.Parallel()
	k := &Keys{Hub: openHub(t)}
	var got []string
	k.SetFeatures(channel.Features{OnRefused: func(key string) { got = append(got, key) }})

	k.noteFailures(
		[]message.Push{{Key: "unsent"}, {Key: "unanswered"}, {Key: "failed at its owner"}},
		[]message.Result{{Err: message.ErrUnreachable}, {Err: link.ErrBroken}, {Err: message.ErrUnknown}},
	)
	if want := []string{"unsent", "unanswered"}; !slices.Equal(got, want) {
		t.Errorf("the hub learns of %q, want %q", got, want)
	}
}

func TestReleasedPushesLeaveNoKeysBehind(t *testing.T) {
	t.Parallel()
	var w waitingPushes
	w.add(newBatch(new(view), "n2", message.Push{Key: "a"}, message.Push{Key: "b"}))
	w.remove([]string{"a"}, 0)
	if len(w.keys) != 1 {
		t.Errorf("the keys are %v, want only b", w.keys)
	}
	w.remove([]string{"b"}, 0)
	if w.keys != nil {
		t.Error("the empty map of keys is kept")
	}
}
