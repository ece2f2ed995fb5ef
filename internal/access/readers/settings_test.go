package readers_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/access/readers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// run starts a node with the given settings, stops it, and returns its log.
func run(t *testing.T, s readers.Settings, items store.Items) string {
	t.Helper()
	stopped, stop := context.WithCancel(t.Context())
	stop()
	var log strings.Builder
	readers.NewLog(s, items, slog.New(slog.NewTextHandler(&log, nil))).Run(stopped)
	return log.String()
}

func newItems(t *testing.T) store.Items {
	s := memory.New(memory.Config{})
	t.Cleanup(func() { s.Close() })
	return s
}

func TestOnlyChangesThatOpenKeysAreWarnedOf(t *testing.T) {
	t.Parallel()
	closed, openHistory := readers.Settings{NeedsToken: true}, readers.Settings{NeedsToken: true, OpenHistory: true}
	withApp := func(servesOldEvents bool) readers.Settings {
		return readers.Settings{NeedsToken: true, Apps: map[string]bool{"app:": servesOldEvents}}
	}
	unsavedApp := readers.Settings{NeedsToken: true, Prefixes: []readers.Rights{{Prefix: "app:#server-to-user-"}}}
	withoutApps := unsavedApp
	withoutApps.Apps = map[string]bool{}

	const history, app = "legacy_history = open", "the clients of a Pusher app"
	for name, tt := range map[string]struct {
		before, after readers.Settings
		want          string // the only warning
	}{
		"nothing changes":                     {closed, closed, ""},
		"the history opens":                   {closed, openHistory, history},
		"the history stays open":              {openHistory, openHistory, ""},
		"everything was open":                 {readers.Settings{HasUsers: true}, openHistory, ""},
		"everything opens":                    {closed, readers.Settings{OpenHistory: true}, `readers="every client"`},
		"an app is added":                     {closed, withApp(false), app},
		"an app stays":                        {withApp(false), withApp(false), ""},
		"an app begins to serve old ones":     {withApp(false), withApp(true), app},
		"an app goes on serving old ones":     {withApp(true), withApp(true), ""},
		"an app stops serving old ones":       {withApp(true), withApp(false), ""},
		"an old version has had the app":      {unsavedApp, withApp(false), ""},
		"only a namespace has looked like it": {withoutApps, withApp(false), app},
	} {
		items := newItems(t)
		run(t, tt.before, items)
		got := run(t, tt.after, items)
		if !strings.Contains(got, tt.want) || tt.want == "" && got != "" || tt.want != history && strings.Contains(got, history) {
			t.Errorf("%s: the log is %q, want only %q", name, got, tt.want)
		}
	}
}

// fullItems is a store that refuses writes, and counts them.
type fullItems struct {
	store.Items
	writes int
}

func (s *fullItems) PutItems(context.Context, []store.Item) error {
	s.writes++
	return store.ErrUnavailable
}

func TestUnchangedSettingsAreNotSavedAgain(t *testing.T) {
	t.Parallel()
	s := &fullItems{Items: newItems(t)}
	run(t, readers.Settings{NeedsToken: true}, s.Items)
	run(t, readers.Settings{NeedsToken: true}, s)
	if s.writes != 0 {
		t.Errorf("the settings were written %d times", s.writes)
	}
}

func TestRunningNodeLogsAFailingStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		var log strings.Builder
		readers.NewLog(readers.Settings{NeedsToken: true}, &fullItems{Items: newItems(t)}, slog.New(slog.NewTextHandler(&log, nil))).Run(ctx)
		if !strings.Contains(log.String(), "does not keep the access settings") {
			t.Errorf("the log is %q, want the failure", log.String())
		}
	})
}

func TestDamagedSettingsCountAsMissing(t *testing.T) {
	t.Parallel()
	for value, needsToken := range map[string]bool{`{"needs_token":true}`: true, `{"needs_token":true,"apps":7}`: false} {
		stored := []store.Item{{Set: "node:readers", Value: []byte(value)}}
		last, err := readers.Peek(func(string) ([]store.Item, error) { return stored, nil })
		if err != nil || last.NeedsToken != needsToken {
			t.Errorf("Peek of %s = %+v, %v, want NeedsToken = %t", value, last, err, needsToken)
		}

		items := newItems(t)
		if err := items.PutItems(t.Context(), stored); err != nil {
			t.Fatal(err)
		}
		if log := run(t, readers.Settings{}, items); (log != "") != needsToken {
			t.Errorf("after %s, an open node logs %q, want a warning: %t", value, log, needsToken)
		}
	}

	if last, err := readers.Peek(func(string) ([]store.Item, error) { return nil, nil }); err != nil || last.NeedsToken {
		t.Errorf("Peek of a new store = %+v, %v", last, err)
	}
}
