package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestNodeIsUnstableAfterTwoCloseCrashes(t *testing.T) {
	t.Parallel()
	// A letter is the crash of the process with that instance.
	for events, want := range map[string]bool{
		"":                  false,
		"a":                 false,
		"a a":               false,
		"a b":               true,
		"a b forget":        true,
		"a minute b":        false,
		"a minute b c":      true,
		"a b minute forget": false,
	} {
		synctest.Test(t, func(t *testing.T) {
			h := crashHistory{unstableTime: time.Minute, byName: map[string]lastCrashes{}}
			for event := range strings.FieldsSeq(events) {
				time.Sleep(time.Second)
				switch event {
				case "minute":
					time.Sleep(time.Minute)
				case "forget":
					h.forgetOld()
				default:
					h.add("n2", event)
				}
			}

			answer, _ := h.answerUnstable(t.Context(), "n2")
			if got := len(answer) > 0; got != want {
				t.Errorf("after %q, the node is unstable: %t, want %t", events, got, want)
			}
		})
	}
}

func TestProbationIsLoggedOnceAndEnds(t *testing.T) {
	t.Parallel()
	among(t, "owner", func(t *testing.T, s *surroundings) {
		log := s.captureLog()
		s.isOnProbation(t.Context(), 0)
		s.isOnProbation(t.Context(), 0)
		if got := strings.Count(log.String(), "crashed repeatedly"); got != 1 {
			t.Errorf("the log has %q, want one warning", log)
		}
		if s.isOnProbation(t.Context(), probationBeats*s.beat) {
			t.Error("the node is still on probation after the whole wait")
		}
	})
}
