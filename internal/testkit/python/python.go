// Package python lets the tests below test/ run the Python package, with the interpreter and the
// libraries that sdk/python/tasks.sh installs.
package python

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Variables returns the environment variables with which a shell finds Python, its tools, the
// source of the package and the gopush binary under test. It declares that the test needs Python.
func Variables(t *testing.T) []string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	programs := filepath.Join(root, "bin/python/bin")
	testenv.File(t, "Python", filepath.Join(programs, "python"))
	links := t.TempDir()
	if err := os.Symlink(testkit.BinaryPath(), filepath.Join(links, "gopush")); err != nil {
		t.Fatal(err)
	}
	path := strings.Join([]string{links, programs, os.Getenv("PATH")}, string(os.PathListSeparator))
	return []string{
		"PATH=" + path,
		"PYTHONPATH=" + filepath.Join(root, "sdk/python/src"),
		// Many containers set this variable, and every process would then compile the libraries again.
		"PYTHONDONTWRITEBYTECODE=",
	}
}
