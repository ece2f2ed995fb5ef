package server_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

// This relies on how the go command works, so the test uses the real one.
func TestResultIsCachedOnlyForTheSameBinary(t *testing.T) {
	binary := testenv.Program(t, "true")
	t.Parallel()
	unique := t.TempDir() // No earlier run has a result for a hash with this prefix.
	for i, step := range []struct {
		hash       string
		wantCached bool
	}{{unique + "a", false}, {unique + "a", true}, {unique + "b", false}, {"", false}, {"", false}} {
		cmd := exec.Command("go", "test", "-vet=off", "./testdata/sample")
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "TEST_BUILT_BINARY="+binary, "TEST_BUILT_HASH="+step.hash)
		out, err := cmd.CombinedOutput()
		if err != nil || strings.Contains(string(out), "(cached)") != step.wantCached {
			t.Errorf("run %d, with the hash %q, ends with %v and prints\n%s\nwant a cached result: %t", i, step.hash, err, out, step.wantCached)
		}
	}
}
