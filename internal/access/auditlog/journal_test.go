package auditlog_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"gopush/internal/access/auditlog"
	"gopush/internal/testkit/testenv"
)

func openJournal(t *testing.T, dir string) *auditlog.Journal {
	t.Helper()
	j := new(auditlog.Journal)
	if err := j.Open(dir, "n1"); err != nil {
		t.Fatal(err)
	}
	return j
}

func find(t *testing.T, j *auditlog.Journal, key string, limit int) []auditlog.Entry {
	t.Helper()
	found, err := j.Find(auditlog.Query{Key: key, Limit: limit})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// The journal keeps the last 10,000 actions, even across a restart, and its files stop growing.
func TestJournalIsBounded(t *testing.T) {
	testenv.RepetitionWithRace(t)
	t.Parallel()
	dir := t.TempDir()
	j := openJournal(t, dir)
	const actions = 31_000
	var wg sync.WaitGroup
	for w := range 4 {
		wg.Go(func() {
			for i := w; i < actions; i += 4 {
				if err := j.Add(auditlog.Action{Name: "delete", Keys: []string{fmt.Sprint(i)}}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	for name, j := range map[string]*auditlog.Journal{"the same journal": j, "a reopened journal": openJournal(t, dir)} {
		found := find(t, j, "", actions)
		if len(found) != 10_000 {
			t.Errorf("%s has %d actions, want 10000", name, len(found))
		}
		for i := range found[1:] {
			if found[i].Compare(&found[i+1]) >= 0 {
				t.Fatalf("%s: entry %d, of %v, is not newer than the next, of %v", name, i, found[i].Time, found[i+1].Time)
			}
		}
	}
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) != 2 {
		t.Errorf("files = %q, %v; want 2", files, err)
	}
	for _, file := range files {
		if text, err := os.ReadFile(file); err != nil || strings.Count(string(text), "\n") > 10_100 {
			t.Errorf("%s has %d lines, %v", file, strings.Count(string(text), "\n"), err)
		}
	}
}

// A journal opens whatever its files contain, and keeps the actions that are added afterwards.
func TestJournalOpensDamagedFiles(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"empty": "", "zeros": strings.Repeat("\x00", 5000), "half a line": `{"time":"2026-12-24T00:00:00Z","action":"x"`, "other JSON": "[1]\n7\nnull\n{}\n", "blank lines": "\n\n\n",
	} {
		dir := t.TempDir()
		for _, file := range []string{"audit.jsonl", "audit.old.jsonl"} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := openJournal(t, dir).Add(auditlog.Action{Name: "delete", Result: 1}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if found := find(t, openJournal(t, dir), "", 9); len(found) != 1 || found[0].Action != "delete" || string(found[0].Result) != "1" {
			t.Errorf("%s: found %+v, want only the action that was added", name, found)
		}
	}
}

// If its directory cannot be written, the journal still works in memory.
func TestJournalWorksInMemoryIfDirectoryIsUnusable(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	j := new(auditlog.Journal)
	_ = j.Open(file, "n1")
	if err := j.Add(auditlog.Action{Name: "delete"}); err == nil {
		t.Error("Add = nil, want an error because the file cannot be written")
	}
	if found := find(t, j, "", 9); len(found) != 1 {
		t.Errorf("found %v, want the action from memory", found)
	}
}

// An entry stays small, however many keys and however long a reason the action has.
func TestJournalTruncatesEntries(t *testing.T) {
	t.Parallel()
	j := openJournal(t, "")
	keys := make([]string, 5000)
	for i := range keys {
		keys[i] = fmt.Sprint("key", i)
	}
	long := strings.Repeat("\u00e9", 5000)
	if err := j.Add(auditlog.Action{Name: "del", Keys: keys, Reason: long, Result: long}); err != nil {
		t.Fatal(err)
	}
	e := find(t, j, "key19", 1)[0]
	if len(e.Keys) != 20 || e.More != 4980 || len(e.Reason) != 1000 || len(e.Result) > 1010 {
		t.Errorf("the entry has %d keys and %d more, a reason of %d bytes, a result of %d", len(e.Keys), e.More, len(e.Reason), len(e.Result))
	}
}

// Open and Add both need the journal's two locks. If they took them in different orders, this test
// would deadlock.
func TestOpenAndAddMayRunConcurrently(t *testing.T) {
	t.Parallel()
	j := new(auditlog.Journal)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 10_000 {
				if err := j.Open("", "n1"); err != nil {
					t.Error(err)
				}
				if err := j.Add(auditlog.Action{Name: "delete"}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
}
