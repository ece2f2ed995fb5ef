package repository_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
	"gopush/packaging"
)

// runRecipe runs a command as a recipe of the Makefile, and returns all that make has printed.
func runRecipe(t *testing.T, recipe string, args ...string) string {
	t.Helper()
	cmd := exec.Command(testenv.Program(t, "make"), append(args, "-s", "-f", "Makefile", "-f", "-", "recipe")...)
	cmd.Stdin = strings.NewReader("recipe: ; " + recipe + "\n")
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "MAKELEVEL=0", "GOFLAGS=-tags=go1.28,go1.29")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("make with the recipe %q: %v\n%s", recipe, err, out)
	}
	return string(out)
}

func TestMakeBuildsWithTheReleaseTagsOfLaterGo(t *testing.T) {
	t.Parallel()
	tags := runRecipe(t, "$(GO) list -find -f '{{context.BuildTags}}' ./packaging")
	if !strings.Contains(tags, "go1.28") {
		t.Fatalf("make builds with the tags %s, want also those of the user's GOFLAGS", tags)
	}
	runRecipe(t, "$(GO) build github.com/cockroachdb/swiss")
}

// Symbols and debug information add 25 MB. Profiles and stack traces need neither.
func TestMakeBuildsAStrippedBinary(t *testing.T) {
	t.Parallel()
	if out := runRecipe(t, "$(MAKE) -n -o bell-if-possible build"); !strings.Contains(out, " -ldflags=-s ") {
		t.Errorf("make build runs %q, want -ldflags=-s", out)
	}
}

func TestMakeWarnsOnceAboutUntestedGo(t *testing.T) {
	t.Parallel()
	for version, want := range map[string]int{
		"go1.27.3": 0, "go1.27rc1": 0, "go1.27.3 X:nodwarf5": 0,
		"go1.28.0": 1, "go1.28rc1": 1, "go1.29-devel_0123abcd": 1,
	} {
		out := runRecipe(t, "$(MAKE) help >/dev/null", "GO_VERSION="+version)
		if got := strings.Count(out, "\n"); got != want {
			t.Errorf("with %s, make prints %q, want %d lines", version, out, want)
		}
	}
}

// The commands of these pages run without the Makefile.
func TestManualNamesTheBuildTags(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"docs/start/testing.md", "CONTRIBUTING.md"} {
		text, err := os.ReadFile(page)
		if err != nil || !strings.Contains(string(text), packaging.BuildTags()) {
			t.Errorf("%s does not name the tags %q: %v", page, packaging.BuildTags(), err)
		}
	}
}
