package testkit

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// WriteFile writes a file that only its owner can read.
func WriteFile(t testing.TB, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// WriteScript writes an executable file.
func WriteScript(t testing.TB, name, script string) {
	t.Helper()
	// A process that a parallel test forks during the write would inherit the open file. Running
	// the file could then fail with "text file busy". See https://go.dev/issue/22315.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(name, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
}

// DocsBlock returns the content of a code block in a page of the manual. The argument "fence"
// selects the block: it is the text after the opening ```, such as "sh push".
func DocsBlock(t *testing.T, page, fence string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", page))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(text), "```"+fence+"\n")
	block, _, ended := strings.Cut(rest, "\n```")
	if !found || !ended {
		t.Fatalf("%s has no block ```%s", page, fence)
	}
	return block + "\n"
}
