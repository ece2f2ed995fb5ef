package itemsets_test

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gopush/internal/store/itemsets"
	"gopush/internal/testkit/testenv"
)

var (
	// setName matches the text with which a constant, a function or a field names a set.
	setName = regexp.MustCompile(`(?:Set|SetPrefix|[sS]etOf)(?: *=|:|\(.*\) string \{\s*return) +"([a-z][a-z:-]*)"`)
	// newItem matches code that makes an item.
	newItem = regexp.MustCompile(`store\.Item\{+\s*Set:`)
)

// This test also finds the sets of features that no other test combines with an erasure.
func TestEverySetInTheSourceIsListed(t *testing.T) {
	testenv.RepetitionWithRace(t)
	t.Parallel()
	internal, found := os.DirFS("../.."), 0
	err := fs.WalkDir(internal, ".", func(path string, _ fs.DirEntry, err error) error {
		if path == "store/storetest" || path == "testkit" || path == "tool" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(internal, path)
		rows := slices.DeleteFunc(itemsets.All(), func(s itemsets.Set) bool { return !strings.HasPrefix(path, s.Feature+"/") })
		isRunner := strings.HasPrefix(path, "feature/jobs/") // It works on the sets of other features.
		if len(rows) == 0 && !isRunner && newItem.Match(text) {
			t.Errorf("%s makes items, but the table has no set of its feature", path)
		}
		for _, match := range setName.FindAllStringSubmatch(string(text), -1) {
			found++
			if !slices.ContainsFunc(rows, func(s itemsets.Set) bool { return strings.HasPrefix(s.Name, match[1]) }) {
				t.Errorf("%s names the set %q, which the table does not list for its feature", path, match[1])
			}
		}
		return err
	})
	if err != nil || found < len(itemsets.All())/2 {
		t.Errorf("the search has found %d sets and the error %v, want most sets", found, err)
	}
}

func TestManualNamesWhatAnErasureKeeps(t *testing.T) {
	testenv.RepetitionWithRace(t)
	t.Parallel()
	manual, err := os.ReadFile("../../../docs/features/users.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range itemsets.All() {
		isNamed := s.Remains != "" && strings.Contains(string(manual), "\n| "+s.Remains)
		if isKept := s.Erasure == itemsets.Kept; isKept != isNamed {
			t.Errorf("the set %s is kept: %t; the manual has its row %q: %t", s.Name, isKept, s.Remains, isNamed)
		}
	}
}
