package server

import "testing"

// ReleasedFile returns the text that a file had in the latest release. The path is relative to the
// root of the repository.
func ReleasedFile(t testing.TB, path string) string {
	t.Helper()
	commit := releases()[0].commit
	needCommit(t, commit)
	text, err := runCommand("", "git", "show", commit+":"+path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
