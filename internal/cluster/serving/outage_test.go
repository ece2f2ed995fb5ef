package serving

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster"
)

const testTimeout = 6 * time.Second

var errNoAnswer = errors.New("no answer")

// answerByName answers an inquiry as the name of the process says. Any other name is the answer.
func answerByName(_ context.Context, p cluster.Process, _ string) ([]string, error) {
	switch p.Name {
	case "dropped":
		return nil, nil
	case "mute":
		return nil, errNoAnswer
	case "refused":
		return nil, syscall.ECONNREFUSED
	}
	return []string{p.Name}, nil
}

// newLeaseAmong returns a Lease that knows one process for each word of answers. The first process
// has the record and the instance "a", the second one "b", and so on.
func newLeaseAmong(answers string) *Lease {
	l := New(Config{Place: "here", Timeout: testTimeout, Ask: answerByName})
	for i, answer := range strings.Fields(answers) {
		id := string(rune('a' + i))
		p := cluster.Process{Name: answer, Instance: id}
		l.others.entries[id] = &entry{record: record{Process: p, Timeout: testTimeout}}
	}
	return l
}

func TestTimeThatOthersGrantDuringOutage(t *testing.T) {
	t.Parallel()
	for answers, want := range map[string]time.Duration{
		"":                testTimeout,
		"1m":              testTimeout,
		"3s 2s 4s":        2 * time.Second,
		"3s mute":         3 * time.Second,
		"3s dropped":      0,
		"3s -1s":          0,
		"mute":            0,
		"refused":         0,
		"nonsense":        0,
		"3s mute refused": 0,
	} {
		if got := max(newLeaseAmong(answers).askForTime(t.Context()), 0); got != want {
			t.Errorf("with the answers %q, askForTime() = %v, want %v", answers, got, want)
		}
	}
}

func TestOthersAreAskedOnlyWhileRenewalIsOverdue(t *testing.T) {
	t.Parallel()
	for left, want := range map[time.Duration]bool{testTimeout: false, testTimeout / 2: true, 0: false} {
		synctest.Test(t, func(t *testing.T) {
			l, isAsked := newLeaseAmong("3s"), false
			l.cfg.Ask = func(context.Context, cluster.Process, string) ([]string, error) {
				isAsked = true
				return nil, nil
			}
			l.term.ends.Store(int64(left))

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			l.extendDuringOutages(ctx)
			if isAsked != want {
				t.Errorf("with %v left, the others are asked: %t, want %t", left, isAsked, want)
			}
		})
	}
}

func TestYieldingProcessGetsNoTime(t *testing.T) {
	t.Parallel()
	l := newLeaseAmong("3s")
	l.own.yields.Store(true)
	if got := l.askForTime(t.Context()); got != 0 {
		t.Errorf("askForTime() = %v, want 0", got)
	}
}

func TestVoteOnRecordOfSilentProcess(t *testing.T) {
	t.Parallel()
	inherit := func(_ *Lease, e *entry) { e.isInherited = true }
	for _, row := range []struct {
		name    string
		answers string // the first answer is that of the silent process
		change  func(*Lease, *entry)
		want    bool
	}{
		{"a tie", "mute", nil, false},
		{"a majority extends", "mute 3s", nil, true},
		{"a majority extends for no time", "mute 0s", nil, true},
		{"a majority cannot be asked", "mute mute", nil, true},
		{"a firewall may refuse the majority", "refused refused", nil, true},
		{"a majority has dropped it", "mute dropped", nil, false},
		{"a majority is about to drop it", "mute -1s", nil, false},
		{"two against two", "mute 3s dropped", nil, false},
		{"it has ended its lease", "dropped 3s 3s 3s", nil, false},

		{"it yields", "mute 3s", func(_ *Lease, e *entry) { e.Yields = true }, false},
		{"this process has its sockets", "mute 3s", func(_ *Lease, e *entry) { e.Place = "here" }, false},
		{"it has been silent for too long", "mute 3s", func(_ *Lease, e *entry) { e.silence = time.Hour }, false},
		{"without a cluster", "mute mute", func(l *Lease, _ *entry) { l.cfg.Ask = nil }, true},
		{"it asks more processes", "mute", func(_ *Lease, e *entry) { e.Peers = 2 }, true},
		{"it asks fewer processes", "mute", func(_ *Lease, e *entry) { e.Peers = 0 }, true},

		{"inherited, a majority extends", "mute 3s", inherit, true},
		{"inherited, a tie", "mute", inherit, false},
		{"inherited, it refuses connections", "refused 3s 3s", inherit, false},
		{"inherited, an ended process is no supporter", "mute refused", inherit, false},
		{"inherited, an ended process is no opponent", "mute 3s refused", inherit, true},
		{"inherited, it asks more processes", "mute", func(l *Lease, e *entry) { inherit(l, e); e.Peers = 2 }, false},
		{"inherited, without a cluster", "mute mute", func(l *Lease, e *entry) { inherit(l, e); l.cfg.Ask = nil }, false},
	} {
		l := newLeaseAmong(row.answers)
		silent := *l.others.entries["a"]
		silent.Peers = len(l.others.entries)
		if row.change != nil {
			row.change(l, &silent)
		}

		if got := l.mayBeExtended(t.Context(), "a", silent); got != row.want {
			t.Errorf("%s: mayBeExtended() = %t, want %t", row.name, got, row.want)
		}
	}
}
