//go:build unix

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// subjects has the code for access, revocation, bans and erasure.
var subjects = []string{
	"internal/access/auth/*.go", "internal/access/authority/*.go", "internal/clients/*.go",
	"internal/feature/erasure/*.go", "internal/feature/users/*.go", "internal/message/grant/*.go",
	"internal/gateway/access.go", "internal/gateway/tokens*.go",
	"internal/protocol/redis/command/guard.go", "internal/protocol/redis/command/keyring.go",
}

// unrelated matches the files among the subjects that are tests, or tell whether a user is online.
var unrelated = regexp.MustCompile(`_test\.go$|/users/(lastseen|status|metrics)`)

// A build compiles programs in which every condition of the subjects has a switch. It uses an
// overlay, so the source files stay as they are.
type build struct {
	goCommand  string
	dir        string // has the overlay and the programs
	conditions []condition
}

// writeOverlay finds the conditions, and writes the files with their switches.
func (b *build) writeOverlay() error {
	replace := map[string]string{}
	for _, pattern := range subjects {
		names, _ := filepath.Glob(pattern) // An invalid pattern matches nothing.
		if len(names) == 0 {
			return fmt.Errorf("no file matches %s", pattern)
		}
		for _, name := range names {
			if unrelated.MatchString(name) {
				continue
			}
			replace[name] = b.path(name + ".txt")
			if err := b.copyWithSwitches(name, replace[name]); err != nil {
				return err
			}
		}
	}

	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(b.path("overlay.json"), overlay, 0o644)
}

func (b *build) copyWithSwitches(from, to string) error {
	source, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	changed, found, err := addSwitches(from, source, len(b.conditions))
	if err != nil {
		return err
	}
	b.conditions = append(b.conditions, found...)
	return os.WriteFile(to, changed, 0o644)
}

// path returns where the build keeps its result for a file or a package.
func (b *build) path(name string) string {
	return filepath.Join(b.dir, strings.ReplaceAll(name, "/", "-"))
}

// nodePackage is the program that the end-to-end tests start.
const nodePackage = "cmd/gopush"

// compileTests builds the tests of a package, and the node if they may need it.
func (b *build) compileTests(ctx context.Context, pkg string) error {
	if strings.HasPrefix(pkg, "test/") {
		if err := b.compile(ctx, nodePackage, "build"); err != nil {
			return err
		}
	}
	return b.compile(ctx, pkg, "test", "-c", "-vet=off")
}

func (b *build) compile(ctx context.Context, pkg string, args ...string) error {
	args = append(args, "-overlay", b.path("overlay.json"), "-ldflags=-s -w", "-gcflags=gopush/test/...=-N -l -dwarf=false")
	args = append(args, "-o", b.path(pkg), "./"+pkg)
	if out, err := exec.CommandContext(ctx, b.goCommand, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("compile %s: %w\n%s", pkg, err, out)
	}
	return nil
}
