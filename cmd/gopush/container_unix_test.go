//go:build unix

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

// fakePodman is a shell function that replaces podman. For build, it checks that the files exist.
// For run, it checks the restart policy, and validates the variables with gopush check-config. For
// exec, it checks the command line.
const fakePodman = `podman() (
verb=$1; shift
case $verb in
build)
	test "$1" = -f; test -f "$2"; for folder; do :; done; test -f "$folder/go.mod"; echo built;;
run)
	case "$*" in
	*"--restart always"*) ;;
	*) echo 'Podman 4 starts a container after a reboot only with --restart always'; exit 1;;
	esac
	settings=
	while test $# -gt 0; do
		if test "$1" = -e; then settings="$settings $2"; shift; fi
		shift
	done
	env $settings GOPUSH_DATA=/data gopush check-config;;
exec)
	test "$1" = -e; test -n "${2#GOPUSH_API_KEY=}"; test "$3 $4" = "gopush /gopush"; shift 4; gopush "$@" --help;;
*)
	exit 1;;
esac
)
`

// TestCommandsOfTheContainerfile runs the commands in the comments of the Containerfile with a fake
// container engine. It skips the curl commands, because no node is running.
func TestCommandsOfTheContainerfile(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "openssl")
	text, err := os.ReadFile("../../packaging/Containerfile")
	if err != nil {
		t.Fatal(err)
	}
	var commands strings.Builder
	for line := range strings.Lines(string(text)) {
		if command, ok := strings.CutPrefix(line, "#   "); ok && !strings.HasPrefix(command, "curl ") {
			commands.WriteString(command)
		}
	}
	shell := exec.Command("sh", "-e")
	shell.Dir, shell.Stdin = "../..", strings.NewReader(fakePodman+commands.String())
	output, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%s%v\n%s", &commands, err, output)
	}
	for _, want := range []string{"built\n", "\npublic = [\":6969\"]\n", "\napi_keys = [\"backend:***\"]\n", "Usage: gopush token "} {
		if !strings.Contains(string(output), want) {
			t.Errorf("the commands did not print %q:\n%s", want, output)
		}
	}
}

// TestContainerfileCopiesAllSources checks that the Containerfile copies all sources that the
// binary needs.
func TestContainerfileCopiesAllSources(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../packaging/Containerfile")
	if err != nil {
		t.Fatal(err)
	}
	copied := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) == 3 && words[0] == "COPY" {
			copied[words[1]] = true
		}
	}
	list := exec.Command("go", "list", "-deps", "-f", `{{with .Module}}{{if .Main}}{{$.Dir}}{{end}}{{end}}`, "gopush/cmd/gopush")
	dirs, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	for dir := range strings.FieldsSeq(string(dirs)) {
		relative, err := filepath.Rel(root, dir)
		folder := relative
		for folder != "." && !copied[folder] {
			folder = filepath.Dir(folder)
		}
		if err != nil || !copied[folder] {
			t.Errorf("gopush needs %s, which the Containerfile does not copy: %v", relative, copied)
		}
	}
}

// The tests of the Containerfile also cover the image for platforms, which differs in three lines.
func TestContainerfileForPlatformsHasNoVolume(t *testing.T) {
	t.Parallel()
	instructions := func(name string) string {
		text, err := os.ReadFile("../../packaging/" + name)
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(text), "\nFROM ")
		return rest
	}
	before, after, hasVolume := strings.Cut(instructions("Containerfile"), "VOLUME /data\nENV GOPUSH_DATA=/data\nEXPOSE 6969 6970 6971\n")
	want := before + "ENV GOPUSH_DATA=/data GOPUSH_STORE=postgres PORT=8080\nEXPOSE 8080\n" + after
	if got := instructions("Containerfile.platform"); !hasVolume || got != want {
		t.Errorf("Containerfile.platform has\n%s\nwant\n%s", got, want)
	}
}
