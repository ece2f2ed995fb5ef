//go:build unix

package repository_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

// fakeCheckout is a script that copies the files of "make install" into $1, with empty source
// directories. It adds built files that are newer than their sources, and a go command that writes
// a binary with another text, followed by the text of the embedded bell.
const fakeCheckout = `
mkdir "$1/tools"
cp tools/*.mk "$1/tools"
cp -R Makefile packaging docs "$1"
cd "$1"
mkdir -p bin client cmd internal/testkit/server sdk/js/src sdk/js/scripts sdk/js/dist sdk/js/embedded test/packages/guest/root
touch go.mod go.sum internal/testkit/server/releases.txt sdk/js/package.json sdk/js/bell.go
echo 'printf " with bell" | tee sdk/js/dist/gopush.js >sdk/js/embedded/gopush.js' >tools/deps.sh
touch sdk/js/embedded/gopush.js
printf '#!/bin/sh\n[ "$1" != build ] || printf rebuilt | cat - sdk/js/embedded/gopush.js >bin/gopush\n' >go
chmod +x go
find . -exec touch -t 202001010000 {} +
printf built >bin/gopush
printf built >bin/gopush.js
touch -t 202101010000 bin/*
`

func TestInstallNeedsNoGoButInstallsNothingOutdated(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "make")
	for _, tt := range []struct {
		name, command   string
		binary, element string // the text of the installed files; empty if they are missing
		says            string
	}{
		{"with Go", "make install GO=./go", "rebuilt", "built", "/share/gopush/gopush.js"},
		{"sudo", "SUDO_USER=ada make install GO=./go", "built", "built", "Installing bin/gopush"},
		{"sudo after a change", "touch cmd/new.go; SUDO_USER=ada make install GO=./go", "rebuilt", "built", ""},
		{"no Go", "umask 077; make install GO=missing-go", "built", "built", "Installing bin/gopush"},
		{"no Go after a change", "touch go.mod; ! make install GO=missing-go", "", "", `Run "make build"`},
		{"no Go and no binary", "rm bin/gopush; ! make install GO=missing-go", "", "", `Run "make build"`},
		{"no element", "rm bin/gopush.js; make install GO=./go HAS_NODE=", "rebuilt", "", "make sdk build"},
		{"outdated element", "touch sdk/js/src/new.ts; make install GO=./go HAS_NODE=", "rebuilt", "", "make sdk build"},
		{"Node.js", "touch sdk/js/src/new.ts; make install GO=./go HAS_NODE=yes", "rebuilt with bell", " with bell", "serves the bell"},
		{"Node.js and sudo", "rm bin/gopush.js; SUDO_USER=ada make install GO=./go HAS_NODE=yes", "rebuilt with bell", " with bell", ""},
		{"Node.js without Go", "rm bin/gopush.js; make install GO=missing-go HAS_NODE=yes", "built", "", "make sdk build"},
		{"build, then sudo without Go", "rm bin/gopush.js; make build GO=./go HAS_NODE=yes; make install GO=missing-go", "rebuilt with bell", " with bell", "serves the bell"},
		{"build with failing Node.js", "rm bin/gopush.js; echo false >tools/deps.sh; make build GO=./go HAS_NODE=yes; make install GO=missing-go", "rebuilt", "", "could not be built"},
		{"no embedded bell", "rm sdk/js/embedded/gopush.js; make install GO=./go HAS_NODE=yes", "rebuilt with bell", " with bell", "serves the bell"},
		{"failing Node.js", "rm bin/gopush.js; echo false >tools/deps.sh; make install GO=./go HAS_NODE=yes", "rebuilt", "", "could not be built"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			prefix := filepath.Join(t.TempDir(), "with space")
			shell := exec.Command("sh", "-ec", fakeCheckout+tt.command, "sh", t.TempDir())
			shell.Env = []string{"PATH=" + os.Getenv("PATH"), "PREFIX=" + prefix}
			out, err := shell.CombinedOutput()
			if err != nil || !strings.Contains(string(out), tt.says) || strings.Contains(string(out), "missing-go:") {
				t.Fatalf("%s: %v\n%s\nwant %q, and no attempt to run a missing Go", tt.command, err, out, tt.says)
			}
			for file, want := range map[string]string{"bin/gopush": tt.binary, "share/gopush/gopush.js": tt.element} {
				if got, _ := os.ReadFile(filepath.Join(prefix, file)); string(got) != want {
					t.Errorf("%s has %q, want %q", file, got, want)
				}
			}
			if tt.binary != "" {
				checkFilesOfManPage(t, prefix)
			}
		})
	}
}

// checkFilesOfManPage checks that all users can read the installed man page, and the samples and
// pages that it lists.
func checkFilesOfManPage(t *testing.T, prefix string) {
	t.Helper()
	page := filepath.Join(prefix, "share/man/man1/gopush.1")
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	files := []string{page}
	for _, found := range regexp.MustCompile(`Pa (.*/share/\S+)`).FindAllSubmatch(text, -1) {
		files = append(files, string(found[1]))
	}
	if len(files) == 1 {
		t.Error("the man page lists no samples")
	}
	for _, file := range files {
		if info, err := os.Stat(file); err != nil || info.Mode()&0o004 == 0 || !strings.HasPrefix(file, prefix) {
			t.Errorf("%s is not installed for all users: %v", file, err)
		}
	}
}
