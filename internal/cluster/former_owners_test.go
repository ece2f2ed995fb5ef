package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// oneWriter is a Processes with the instance "a", which is active for three seconds after a write.
type oneWriter struct {
	Processes
	wroteAt time.Time
}

func (w *oneWriter) Active() []Process { return w.ActiveSince(time.Now().Add(-3 * time.Second)) }

func (w *oneWriter) ActiveSince(t time.Time) []Process {
	if w.wroteAt.After(t) {
		return []Process{{Instance: "a"}}
	}
	return nil
}

func TestWhenFormerOwnerMayHaveUnreportedMessages(t *testing.T) {
	t.Parallel()
	for events, want := range map[string]int{
		"write break":                       0,
		"write move":                        0,
		"move break":                        1,
		"move minute break":                 0,
		"break move write":                  1,
		"write break move":                  0,
		"move minute break write":           0,
		"break move write link":             0,
		"break hour move write":             0,
		"break move write minute write":     2,
		"write unlinked":                    1,
		"write unlinked link":               0,
		"write unlinked write unlinked":     1,
		"write unlinked minute write break": 1,
	} {
		synctest.Test(t, func(t *testing.T) {
			var f formerOwners
			process := new(oneWriter)
			actions := map[string]func(){
				"write":    func() { process.wroteAt = time.Now() },
				"move":     f.noteMove,
				"break":    func() { f.noteBreak("a") },
				"link":     func() { f.noteLink("a") },
				"unlinked": func() { f.noteNeverLinked("a") },
				"minute":   func() { time.Sleep(time.Minute) },
				"hour":     func() { time.Sleep(time.Hour) },
			}

			got := 0
			for event := range strings.FieldsSeq(events + " minute minute") {
				time.Sleep(time.Millisecond)
				actions[event]()
				f.observe(process, time.Now())
				if f.takeAlarm() {
					got++
				}
			}
			if got != want {
				t.Errorf("after %q, the channels are compared %d times, want %d", events, got, want)
			}
		})
	}
}

func TestWhenAnotherFullComparisonIsDue(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peer      string
		registry, lease error
		want            bool
	}{
		{name: "without the registry", peer: "owner", registry: errLost},
		{name: "without the registry and a link", peer: "mute", registry: errLost, want: true},
		{name: "without the lease", peer: "owner", lease: errLost, want: true},
	} {
		among(t, row.peer, func(t *testing.T, s *surroundings) {
			s.registry.err = row.registry
			s.processes.err = row.lease
			s.processes.writers = []Process{{Name: row.peer}}

			s.unlinked.makePass(t.Context(), openHub(t))
			if got := s.unlinked.isFullComparisonDue; got != row.want {
				t.Errorf("%s: a comparison is due after the pass: %t, want %t", row.name, got, row.want)
			}
		})
	}
}
