package postgres

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// AllowSlowSwitchover keeps a busy machine from deciding whether s can confirm a switchover.
func (s *Store) AllowSlowSwitchover() {
	s.guard.mu.Lock()
	defer s.guard.mu.Unlock()
	s.guard.slack = time.Hour
}

// PauseProbes stops the periodic commits of s until resume is first called.
func (s *Store) PauseProbes() (resume func()) {
	s.monitor.probing.Lock()
	return sync.OnceFunc(s.monitor.probing.Unlock)
}

// Other nodes may have come and gone while this one was frozen or cut off.
func TestOnlyPromptAndRecentNoticeOfShutdownCounts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		beforeNotice, afterNotice time.Duration
		want                      bool
	}{
		{time.Second, 30 * time.Second, true},
		{5 * time.Second, 0, false},
		{time.Second, 2 * time.Minute, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var w witness
			w.noteCommit(commit{term: "t", sent: time.Now()}, func() *term { return &term{id: "t"} })
			time.Sleep(c.beforeNotice)
			w.noteOutage()
			time.Sleep(c.afterNotice)
			if got := w.testify().sawEnd; got != c.want {
				t.Errorf("with %v before the notice and %v after it, sawEnd = %v", c.beforeNotice, c.afterNotice, got)
			}
		})
	}
}

func TestOnlyAnOutageAfterTheLastCommitCounts(t *testing.T) {
	t.Parallel()
	var w witness
	current := func() *term { return &term{id: "t"} }
	w.noteCommit(commit{term: "t", number: 1, sent: time.Now()}, current)
	if w.testify().sawEnd {
		t.Error("sawEnd is true without an outage")
	}

	w.noteOutage()
	w.noteCommit(commit{term: "t", number: 2, sent: w.outage.Add(time.Millisecond)}, current)
	if w.testify().sawEnd {
		t.Error("sawEnd is true although the server has taken a later commit")
	}
}

func TestWitnessKeepsTheCommitsThatMayBeItsLast(t *testing.T) {
	t.Parallel()
	var w witness
	for _, step := range []struct {
		name, current      string
		term               string
		number, xid        int64
		sent, acknowledged int64
		wantNumber         int64
		wantXIDs           []int64
	}{
		{"the first commit", "a", "a", 2, 20, 1, 3, 2, []int64{20}},
		{"a concurrent commit", "a", "a", 1, 10, 2, 4, 2, []int64{20, 10}},
		{"an empty commit", "a", "a", 3, 0, 2, 5, 3, []int64{20, 10}},
		{"a later commit", "a", "a", 4, 40, 6, 9, 4, []int64{40}},
		{"a commit of an ended term", "b", "a", 5, 50, 7, 9, 4, []int64{40}},
		{"a commit of the next term", "b", "b", 1, 11, 8, 9, 1, []int64{11}},
	} {
		c := commit{term: step.term, number: step.number, xid: step.xid, sent: time.Unix(step.sent, 0), acknowledged: time.Unix(step.acknowledged, 0)}
		w.noteCommit(c, func() *term { return &term{id: step.current} })

		got := w.testify()
		if got.number != step.wantNumber || !slices.Equal(got.xids, step.wantXIDs) {
			t.Errorf("after %s, the witness has the number %d and the transactions %v, want %d and %v",
				step.name, got.number, got.xids, step.wantNumber, step.wantXIDs)
		}
	}
}
