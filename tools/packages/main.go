// Command packages builds what a release consists of: packages for Debian and Red Hat, archives, and a folder from which podman
// builds an image. "make packages" runs it in the root of the repository.
//
//	packages FOLDER          all of them, from the last commit
//	packages FOLDER BINARY   for tests: those for Linux on this machine's processor, of this binary, with the files as they are
//
// A release is built from a clone of its commit, so that no other file gets in, and every time in it is that of the commit: with one
// version of Go, two builds of a commit are equal byte for byte.
package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
)

func main() {
	if len(os.Args) != 2 && len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: packages FOLDER [BINARY]")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "packages:", err)
		os.Exit(1)
	}
}

func run(folder string, binary []string) error {
	out, err := filepath.Abs(folder)
	if err != nil {
		return err
	}
	temp, err := os.MkdirTemp("", "gopush-packages")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	r := &release{source: ".", temp: temp, out: out}
	if len(binary) == 0 {
		return r.all()
	}
	path, err := filepath.Abs(binary[0])
	if err != nil {
		return err
	}
	if err := r.describe(path); err != nil {
		return err
	}
	return r.linux(target{"linux", runtime.GOARCH}, path)
}
