package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/alecthomas/kong"
	"gopush/internal/node"
)

type versionCmd struct{}

// Run prints the version in one line.
func (versionCmd) Run(app *kong.Kong) error {
	_, err := fmt.Fprintln(app.Stdout, version())
	return err
}

// version returns the version number, the commit if the build recorded it, the Go version and the
// platform.
func version() string {
	commit := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		commit = revision(info.Settings)
	}
	return fmt.Sprintf("gopush %s%s %s %s/%s", node.Version, commit, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// revision returns the commit in the form " 1a2b3c4d5e6f". It appends "+" if the build had
// uncommitted changes.
func revision(settings []debug.BuildSetting) (commit string) {
	changed := ""
	for _, s := range settings {
		switch s.Key {
		case "vcs.revision":
			commit = " " + s.Value[:min(12, len(s.Value))]
		case "vcs.modified":
			if s.Value == "true" {
				changed = "+"
			}
		}
	}
	return commit + changed
}
