package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const (
	releasedCommit     = "37447db"
	firstReleaseCommit = "5edee43"
)

var (
	released     = sync.OnceValues(func() (string, error) { return build(releasedCommit) })
	firstRelease = sync.OnceValues(func() (string, error) { return build(firstReleaseCommit) })
)

// Released returns the path of the latest released gopush, which it builds from the git history.
// Nodes of this version must form a cluster with it, and each must open the data of the other.
func Released(t testing.TB) string {
	t.Helper()
	return binaryOf(t, releasedCommit, released)
}

// FirstRelease returns the path of the first released gopush, which it builds from the git history.
// This version must open its data.
func FirstRelease(t testing.TB) string {
	t.Helper()
	return binaryOf(t, firstReleaseCommit, firstRelease)
}

func binaryOf(t testing.TB, commit string, build func() (string, error)) string {
	t.Helper()
	Need(t, "the git history", func() error {
		_, err := run("", "git", "cat-file", "-e", commit+"^{commit}")
		return err
	})
	binary, err := build()
	if err != nil {
		t.Fatalf("build gopush of commit %s: %v", commit, err)
	}
	return binary
}

// build builds a commit into the repository's bin folder, unless an earlier run has done so.
func build(commit string) (binary string, err error) {
	root, err := run("", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return "", err
	}
	binary = filepath.Join(root, "bin", "gopush-"+commit)
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	source, err := os.MkdirTemp("", "gopush-"+commit)
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	// The tests of another package may be building the same commit at the same time. Build into a
	// temporary file and then rename it, so that no test runs a partly written binary.
	partial := fmt.Sprintf("%s.%d", binary, os.Getpid())
	for _, step := range [][]string{
		{"git", "-C", root, "archive", "-o", filepath.Join(source, "source.tar"), commit},
		{"tar", "-xf", "source.tar"},
		// With -trimpath, the build cache does not depend on the name of the temporary folder.
		{"go", "build", "-trimpath", "-ldflags", "-s -w", "-o", partial, "./cmd/gopush"},
	} {
		if _, err := run(source, step...); err != nil {
			return "", err
		}
	}
	return binary, os.Rename(partial, binary)
}

// run runs a command in dir and returns its output.
func run(dir string, argv ...string) (string, error) {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
