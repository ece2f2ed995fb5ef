// Runner runs the stages of the checks for the Makefile, and reports where the time goes.
//
//	runner [FLAGS] STAGE COMMAND [ARGUMENTS]
//	runner -results FILE -targets TARGETS CHECK MAKE [ARGUMENTS]
//
// The first form runs one stage. If its command is "go test -json", the runner prints what a plain
// "go test" prints. It ends with the slowest packages and tests, and with the tests that did not
// run, grouped by reason. The output of any other command is printed unchanged.
//
// The second form runs a whole check, such as "test-all". It makes each of the targets, even after
// a failure. It ends with the time of every stage, and with the command that repeats what has
// failed.
//
// The file packages.go says which packages each stage tests, and in which order. The file ci.txt
// lists the tests with servers that CI runs, and crowds.txt those that run apart from the others.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
)

func main() {
	var s stage
	flag.StringVar(&s.packageSet, "packages", "", "append this `set` of packages to the command; see selectSet")
	flag.StringVar(&s.within, "within", "", "leave out the packages of the set that match none of these `patterns`")
	flag.StringVar(&s.resultsFile, "results", "", "add the time and the failed packages of the stage to this `file`")
	flag.StringVar(&s.detailsFile, "details", "", "write the lists of slow and left-out tests to this `file`, and print only their numbers")
	targets := flag.String("targets", "", "run a check that consists of these `targets` of make")
	isWrapper := flag.Bool(wrapperFlag, false, "run a test binary and print its processor time; for \"go test -exec\"")
	flag.Parse()

	var err error
	switch args := flag.Args(); {
	case *isWrapper:
		os.Exit(runTestBinary(args))
	case len(args) < 2:
		err = errors.New("want the name of a stage and its command")
	case *targets != "":
		c := check{name: args[0], command: args[1:], within: s.within, resultsFile: s.resultsFile, out: os.Stdout}
		err = c.run(strings.Fields(*targets))
	default:
		s.name, s.command, s.out = args[0], args[1:], os.Stdout
		err = s.run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}
