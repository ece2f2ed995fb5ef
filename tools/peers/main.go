// Command peers measures gopush and other servers under the same loads on one machine, and writes
// the tables of docs/internals/benchmarks.md and the plots in docs/internals/plots.
//
//	plan.go ──> run ── gopush bench --json ──> bench/results/*.json ──> render ──> tables, plots
//
// "make bench-peers" runs all steps, and "make bench-render" only the last one. "make
// bench-release" instead compares gopush with its last release, and saves nothing. The command
// depends on the flags and the output of "gopush bench", but imports no package of the product.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
)

const usage = `usage: peers [flags] run|render|release FILE

  run      measure each load, save it in bench/results, and render (about 45 minutes)
  render   write the tables of docs/internals/benchmarks.md and docs/internals/plots from bench/results
  release  compare the main loads of bin/gopush and of the gopush binary FILE, and fail if one has become slower

`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("peers", flag.ExitOnError)
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), usage)
		flags.PrintDefaults()
	}
	root := flags.String("root", ".", "the repository")
	rounds := flags.Int("runs", 3, "how often each server is measured under each workload")
	only := flags.String("only", "", "measure only the loads whose names match this regular expression, and keep the other results")
	if err := flags.Parse(args); err != nil {
		return err
	}
	chosen, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	if *rounds < 1 {
		return fmt.Errorf("-runs is %d, want at least 1", *rounds)
	}
	results := filepath.Join(*root, "bench", "results")
	r := runner{root: *root, results: results, rounds: *rounds, out: os.Stderr}
	switch flags.Arg(0) {
	case "run":
		return errors.Join(r.run(ctx, chosen), render(*root, results))
	case "render":
		return render(*root, results)
	case "release":
		if flags.NArg() != 2 {
			return errors.New("release needs one argument: the binary of the release")
		}
		return r.compareWithRelease(ctx, flags.Arg(1), chosen.MatchString, os.Stdout)
	}
	flags.Usage()
	return fmt.Errorf("unknown command %q: want run, render or release", flags.Arg(0))
}
