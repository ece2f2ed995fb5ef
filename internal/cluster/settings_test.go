package cluster

import (
	"strings"
	"testing"
	"testing/synctest"

	"gopush/internal/cluster/link"
)

func TestDifferentLimitsAreLoggedOnce(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		log := s.captureLog()
		w := settingsWatcher{localNode: s.localNode, loggedLimits: map[string]string{}}
		w.announced.Limits = map[string]string{"equal": "1", "other": "1"}
		for range 2 {
			w.compareLimits(link.Hello{Name: "n2", Limits: map[string]string{"equal": "1", "other": "2", "unknown": "3"}})
		}
		if want := `limits="other is 1 here and 2 there"`; strings.Count(log.String(), want) != 1 {
			t.Errorf("the log has %q, want %s once", log, want)
		}
	})
}

// A standby is linked with the process that serves under its name.
func TestDifferentSettingsEndAllLinksButThatToANamesake(t *testing.T) {
	t.Parallel()
	among(t, "namesake owner", func(t *testing.T, s *surroundings) {
		w := settingsWatcher{localNode: s.localNode, mismatchBeats: map[string]int{}, loggedLimits: map[string]string{}}
		w.hello = func() link.Hello { return link.Hello{Name: "namesake", Auth: "token"} }
		for range maxMismatchBeats {
			w.check()
		}
		synctest.Wait()
		for name, want := range map[string]bool{"namesake": true, "owner": false} {
			if got := s.links.To(name).Up(); got != want {
				t.Errorf("the link to %s is up: %t, want %t", name, got, want)
			}
		}
	})
}
