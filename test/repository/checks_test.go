package repository_test

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

// "make test-ci" finds a wrong name too, also of a subtest, but only at the end of a long run.
func TestTestsListedForCIExist(t *testing.T) {
	t.Parallel()
	list, err := os.ReadFile("test/ci.txt")
	if err != nil {
		t.Fatal(err)
	}
	declared := map[string]map[string]bool{}
	for line := range strings.Lines(string(list)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		folder := fields[0]
		if declared[folder] == nil {
			declared[folder] = declaredTests(t, folder)
		}
		for _, name := range fields[1:] {
			if parent, _, _ := strings.Cut(name, "/"); !declared[folder][parent] {
				t.Errorf("test/ci.txt lists %s, which %s does not have", name, folder)
			}
		}
	}
}

// The pattern ./... skips a package if go.mod ignores its folder, or if its tests need a tag.
func TestChecksChooseEveryPackageWithTests(t *testing.T) {
	t.Parallel()
	testenv.File(t, "the git history", ".git")
	chosen := strings.Fields(runRecipe(t, "echo $(CHOSEN)"))
	files, err := exec.Command("git", "ls-files", "*_test.go",
		":!*/testdata/*", ":!tools", ":!internal/testkit/fault").Output() // The last two have their own steps.
	if err != nil {
		t.Fatal(err)
	}
	for file := range strings.FieldsSeq(string(files)) {
		if !slices.Contains(chosen, "./"+path.Dir(file)) {
			t.Errorf("no step of the checks runs %s", file)
		}
	}
}

func TestReportCountsTestsAndKeepsTheirStatus(t *testing.T) {
	testenv.Need(t, "the tools module", func() error { return nil })
	t.Parallel()
	const sample = "./internal/testkit/testenv/testdata/sample"
	for _, tt := range []struct {
		mode, wantEnd, wantInFile string
	}{
		{testenv.Quick, "PASS: 1 passed.", "left out: needs no-such-program"},
		{testenv.All, "FAIL: 2 passed.", "this test needs no-such-program"},
	} {
		name := filepath.Join(t.TempDir(), "report")
		cmd := exec.Command("sh", "tools/gotest.sh", name, "go", "test", "-json", "-vet=off", "-run", "Quick|Slow|Missing", sample)
		cmd.Env = append(os.Environ(), testenv.Variable+"="+tt.mode)

		out, err := cmd.CombinedOutput()

		if wantSuccess := strings.HasPrefix(tt.wantEnd, "PASS"); (err == nil) != wantSuccess || !strings.Contains(string(out), tt.wantEnd) {
			t.Errorf("in the mode %s, gotest.sh ends with %v and prints\n%s\nwant %q", tt.mode, err, out, tt.wantEnd)
		}
		if text, err := os.ReadFile(name + ".txt"); !strings.Contains(string(text), tt.wantInFile) {
			t.Errorf("in the mode %s, the file has\n%s\n(%v), want %q", tt.mode, text, err, tt.wantInFile)
		}
	}
}
