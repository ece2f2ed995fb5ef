package cluster

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/cluster/link"
)

func digestsOf(secret, oldSecret, apiKeys string) link.Digests {
	links := new(link.Links)
	links.SetSecrets([]byte(secret), []byte(oldSecret))
	return links.Digests(map[string]string{"api_keys": apiKeys, "jwt": "the same everywhere"})
}

func TestMissedRotationIsReportedAfterAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var output bytes.Buffer
		var r rotations
		log, began, own := slog.New(slog.NewTextHandler(&output, nil)), time.Now(), digestsOf("new", "old", "new")
		others := map[string]link.Digests{
			"reloaded":     digestsOf("new", "", "new"),
			"stale":        digestsOf("old", "", "leaked"), // It has missed the new cluster.secret too.
			"old-version":  nil,
			"other-secret": digestsOf("other", "", "new"),
		}
		checkFor := func(d time.Duration) []MissedRotation {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
				r.update(log, own, others)
			}
			return r.missed(time.Now())
		}

		if got := checkFor(59 * time.Second); got != nil {
			t.Errorf("after 59 seconds, the missed rotations are %v, want none", got)
		}
		if text := output.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "setting=api_keys node=stale") {
			t.Errorf("the log is %q, want one warning about the stale node", text)
		}
		want := []MissedRotation{{Setting: "api_keys", Nodes: []string{"stale"}, Since: began}}
		if diff := cmp.Diff(want, checkFor(time.Second)); diff != "" {
			t.Errorf("after a minute, the missed rotations differ:\n%s", diff)
		}

		others["stale"] = own
		if got := checkFor(time.Second); got != nil || !strings.Contains(output.String(), "equal again") {
			t.Errorf("after the reload, the missed rotations are %v, and the log is %q", got, &output)
		}
	})
}
