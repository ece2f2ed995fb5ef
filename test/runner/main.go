// Runner runs a "go test -json" command for the Makefile. It prints what a plain "go test" prints,
// and ends with the tests that did not run, grouped by reason.
//
//	go run ./test/runner [-left-out FILE] go test -json ./...
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
)

func main() {
	leftOut := flag.String("left-out", "", "write a pattern for \"go test -run\" that matches the left-out tests to this `file`")
	flag.Parse()
	if err := run(flag.Args(), *leftOut); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

func run(argv []string, leftOutFile string) error {
	if len(argv) == 0 {
		return errors.New("no command was given")
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	r := newReport(os.Stdout)
	err = errors.Join(r.read(events), cmd.Wait())
	r.summarize()
	if err != nil || leftOutFile == "" {
		return err
	}
	return os.WriteFile(leftOutFile, []byte(r.leftOutPattern()), 0o644)
}
