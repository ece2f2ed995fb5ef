package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// release is a commit that is being packed.
type release struct {
	source  string // folder with the files of the commit
	temp    string // folder for intermediate files
	out     string // folder for the results
	version string // as "gopush version" prints it, such as 1.2.3

	commitTime time.Time // time of the commit
	maintainer string    // name and email address of the committer
}

// target is a system that binaries are built for.
type target struct{ os, arch string }

func targets() []target {
	return []target{
		{"linux", "amd64"},
		{"linux", "arm64"},
		{"darwin", "amd64"},
		{"darwin", "arm64"},
		{"windows", "amd64"},
		{"windows", "arm64"},
	}
}

// buildAll builds everything from a clone of the last commit.
func (r *release) buildAll() error {
	if err := r.clone(); err != nil {
		return err
	}
	native, err := r.build(target{runtime.GOOS, runtime.GOARCH})
	if err != nil {
		return err
	}
	if err := r.readMetadata(native); err != nil {
		return err
	}
	// Building the npm package also builds the script of the inbox's custom HTML element. The
	// binaries below embed that script, and the wheel contains it, so this step comes first.
	if err := r.writeNPMPackage(); err != nil {
		return err
	}
	if err := r.writeWheel(); err != nil {
		return err
	}
	for _, t := range targets() {
		binary, err := r.build(t)
		if err != nil {
			return err
		}
		if err := r.writeArchive(t, binary); err != nil {
			return err
		}
		if t.os == "linux" {
			if err := r.buildLinux(t, binary); err != nil {
				return err
			}
		}
	}
	return r.writeChecksums()
}

// buildLinux builds the deb, the rpm and the container folder for a binary.
func (r *release) buildLinux(t target, binary string) error {
	if err := r.writePackages(t, binary); err != nil {
		return err
	}
	return r.writeContainerDir(t, binary)
}

// clone gets the files of the last commit. go build records the commit in a clone, but not in a
// worktree.
func (r *release) clone() error {
	changed, err := output(".", "git", "status", "--porcelain", "--untracked-files=no")
	if err != nil {
		return err
	}
	if changed != "" {
		return fmt.Errorf("packages are built from the last commit; commit these changes first, or stash them:\n%s", changed)
	}
	commit, err := output(".", "git", "rev-parse", "HEAD")
	if err != nil {
		return err
	}
	r.source = filepath.Join(r.temp, "source")
	if _, err := output(".", "git", "clone", "--quiet", "--shared", "--no-checkout", ".", r.source); err != nil {
		return err
	}
	_, err = output(r.source, "git", "checkout", "--quiet", "--detach", commit)
	return err
}

// readMetadata reads the version from a binary that runs on this machine, and the time and the
// committer from the last commit.
func (r *release) readMetadata(binary string) error {
	out, err := output(".", binary, "version")
	if err != nil {
		return err
	}
	if _, err := fmt.Sscanf(out, "gopush %s", &r.version); err != nil {
		return fmt.Errorf("read the version from %q: %w", out, err)
	}
	line, err := output(r.source, "git", "log", "-1", "--format=%ct %cn <%ce>")
	if err != nil {
		return err
	}
	seconds, maintainer, _ := strings.Cut(line, " ")
	commitTime, err := strconv.ParseInt(seconds, 10, 64)
	r.commitTime, r.maintainer = time.Unix(commitTime, 0).UTC(), maintainer
	return err
}

// build builds the binary for t and returns its path. It overrides the developer's Go settings, so
// that they do not affect the result.
func (r *release) build(t target) (string, error) {
	binary := filepath.Join(r.temp, t.os+"-"+t.arch, "gopush")
	if t.os == "windows" {
		binary += ".exe"
	}
	tags, err := os.ReadFile(filepath.Join(r.source, "packaging", "build-tags"))
	if err != nil {
		return "", err
	}

	env := []string{"CGO_ENABLED=0", "GOOS=" + t.os, "GOARCH=" + t.arch, "GOAMD64=v1", "GOARM64=v8.0", "GOFLAGS=", "GOWORK=off", "GOEXPERIMENT="}
	_, err = outputWith(env, r.source, "go", "build", "-tags", strings.TrimSpace(string(tags)),
		"-trimpath", "-buildvcs=true", "-ldflags=-s", "-o", binary, "./cmd/gopush")
	return binary, err
}

// collectLicences returns the licences that must be distributed with the binary for t.
func (r *release) collectLicences(t target) ([]byte, error) {
	env := []string{"GOOS=" + t.os, "GOARCH=" + t.arch, "GOFLAGS=", "GOWORK=off"}
	text, err := outputWith(env, r.source, "sh", "packaging/licences.sh")
	return []byte(text + "\n"), err
}

// output runs a command in dir and returns its standard output without surrounding white space.
func output(dir string, command ...string) (string, error) { return outputWith(nil, dir, command...) }

// outputWith is like output, but adds env to the environment.
func outputWith(env []string, dir string, command ...string) (string, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, bytes.TrimSpace(failed.Stderr))
	}
	return strings.TrimSpace(string(out)), err
}
