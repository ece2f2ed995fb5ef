package auditlog_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"gopush/internal/access/auditlog"
)

func TestLogLineHasOnlyWhatAnActionSays(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		action auditlog.Action
		want   string // the end of the line
	}{
		{auditlog.Action{Name: "kick", By: "ops", Result: "ok"}, `action=kick by=ops result=ok`},
		{auditlog.Action{Keys: []string{"k"}, User: "ann", Address: "a:1", Reason: "spam", Result: 1}, `keys=[k] user=ann by="" addr=a:1 reason=spam result=1`},
		{auditlog.Action{Keys: make([]string, 103), Result: 1}, `more_keys=3 by="" result=1`},
		{auditlog.Action{Result: &struct{ N int }{1}}, `result="{\"N\":1}"`},
		{auditlog.Action{Result: map[string]int{"n": 1}}, `result="{\"n\":1}"`},
	} {
		var log strings.Builder
		tt.action.Log(slog.New(slog.NewTextHandler(&log, nil)))
		if got := log.String(); !strings.HasSuffix(got, tt.want+"\n") {
			t.Errorf("the line is %q, want the end %q", got, tt.want)
		}
	}
}

func TestVersionsAreNotedOnRequest(t *testing.T) {
	t.Parallel()
	var noted []int64
	auditlog.NoteVersions(t.Context(), []int64{1})
	auditlog.NoteVersions(auditlog.WithVersions(t.Context(), &noted), []int64{2})
	if !slices.Equal(noted, []int64{2}) {
		t.Errorf("the noted versions are %v, want only 2", noted)
	}
}

func add(t *testing.T, j *auditlog.Journal, actions ...auditlog.Action) {
	t.Helper()
	for _, a := range actions {
		if err := j.Add(a); err != nil {
			t.Fatal(err)
		}
	}
}

func TestQueriesSelectByKeyUserAndPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // The clock stands still, but the entries keep their order.
		j := openJournal(t, filepath.Join(t.TempDir(), "missing"))
		add(t, j,
			auditlog.Action{Name: "ban ann", User: "ann"},
			auditlog.Action{Name: "remove bob", User: "bob", Keys: []string{"shared"}},
			auditlog.Action{Name: "delete", Keys: []string{"shared"}},
		)
		ownersOf := func(string) []string { return []string{"ann", "bob"} }
		for _, tt := range []struct {
			query auditlog.Query
			want  []string
		}{
			{auditlog.Query{}, []string{"delete", "remove bob", "ban ann"}},
			{auditlog.Query{Key: "shared"}, []string{"delete", "remove bob"}},
			{auditlog.Query{User: "ann"}, []string{"ban ann"}},
			{auditlog.Query{User: "ann", OwnersOf: ownersOf}, []string{"delete", "ban ann"}},
			{auditlog.Query{After: find(t, j, "", 1)[0].ID}, []string{"remove bob", "ban ann"}},
		} {
			tt.query.Limit = 9
			found, err := j.Find(tt.query)
			var got []string
			for _, e := range found {
				got = append(got, e.Action)
			}
			if err != nil || !slices.Equal(got, tt.want) {
				t.Errorf("Find(%+v) = %q, %v, want %q", tt.query, got, err, tt.want)
			}
		}

		for _, id := range []string{"2026-01-01", "1767225600000000", "176722560000000x-n1"} {
			if _, err := j.Find(auditlog.Query{After: id}); !errors.Is(err, auditlog.ErrID) {
				t.Errorf("Find after %q = %v, want ErrID", id, err)
			}
		}
	})
}

func TestIncompleteEntriesAreSkipped(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const lines = `{"time":"2026-12-24T00:00:01Z"}
{"action":"without a time"}
{"time":"2026-12-24T00:00:02Z","action":"with a wrong field","keys":7}
`
	if err := os.WriteFile(filepath.Join(dir, "audit.jsonl"), []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	if found := find(t, openJournal(t, dir), "", 9); len(found) != 0 {
		t.Errorf("found %+v, want nothing", found)
	}
}

func TestResultThatIsNotJSONIsKeptAsText(t *testing.T) {
	t.Parallel()
	j := openJournal(t, "")
	add(t, j, auditlog.Action{Name: "delete", Result: 1i})
	if got, want := string(find(t, j, "", 1)[0].Result), `"(0+1i)"`; got != want {
		t.Errorf("the result is %s, want %s", got, want)
	}
}

func TestNewKindOfActionDisplacesTheMostFrequentKind(t *testing.T) {
	t.Parallel()
	j := openJournal(t, "")
	add(t, j, slices.Repeat([]auditlog.Action{{Name: "edit message"}}, 10_000)...)
	add(t, j, auditlog.Action{Name: "erase a user"})
	if got := find(t, j, "", 1)[0].Action; got != "erase a user" {
		t.Errorf("the newest action is %q, want the erasure", got)
	}
}
