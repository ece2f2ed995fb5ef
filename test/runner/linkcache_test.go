package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

// A stale binary would make all checks test old code, so this test uses the real go command.
func TestLinkCacheReusesABinaryOnlyForTheSameInput(t *testing.T) {
	testenv.Slow(t)
	script, err := filepath.Abs("../../tools/linkcache.sh")
	if err != nil {
		t.Fatal(err)
	}
	cache := t.TempDir()
	t.Setenv("LINKCACHE", cache)
	t.Chdir(t.TempDir())
	writeFile(t, "go.mod", "module example\n")
	writeFile(t, "main.go", `package main; import "example/words"; var end string; func main() { print(words.Get(), end) }`)
	buildAndRun := func(word, end string) string {
		// The word is not inlined, so a change of it leaves the code of the main package as it is.
		writeFile(t, "words/words.go", fmt.Sprintf("package words\n//go:noinline\nfunc Get() string { return %q }", word))
		binary := filepath.Join(t.TempDir(), "example")
		outputOf(t, "go", "build", "-toolexec", "sh '"+script+"'", "-ldflags", "-s -X main.end="+end, "-o", binary)
		return outputOf(t, binary)
	}
	for _, c := range [][2]string{{"one", "."}, {"two", "."}, {"two", "!"}, {"one", "."}} {
		if got := buildAndRun(c[0], c[1]); got != c[0]+c[1] {
			t.Errorf("the program prints %q, want %q", got, c[0]+c[1])
		}
	}
	entries, err := os.ReadDir(cache)
	if len(entries) != 3 {
		t.Fatalf("the cache has %d binaries (%v), want 3", len(entries), err)
	}
	for _, entry := range entries {
		writeFile(t, filepath.Join(cache, entry.Name()), "#!/bin/sh\necho cached")
	}
	if got := buildAndRun("one", "."); got != "cached" {
		t.Errorf("the program prints %q, so it does not come from the cache", got)
	}
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func outputOf(t *testing.T, argv ...string) string {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", argv, err, out)
	}
	return strings.TrimSpace(string(out))
}
