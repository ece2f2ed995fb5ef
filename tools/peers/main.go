// Command peers measures gopush and other servers under the same loads on one machine, and writes
// the results into docs/internals/benchmarks.md, the README and its picture.
//
//	plan.go ──> run ── gopush-bench --json ──> bench/results/*.json ──> render ──> tables
//
// "make bench-peers" runs all steps, and "make bench-render" only the last one. "make
// bench-release" instead compares gopush with its last release, and saves nothing. The command
// depends on the flags and the output of gopush-bench, but imports no package of the product.
//
// # Comparing with the last release
//
// "make bench-release" builds the release from the git history, and needs redis-server. It measures
// a broadcast, HTTP and pipelined pushes to one subscriber per key, messages of 16 kB, stored pushes
// on disk and in Redis, XADD in memory, and new connections. Both binaries run at the same time,
// each with its own clients, so that changes in the speed of the machine affect both. They compete
// for the processor, so the command compares only the CPU time per operation, and its figures differ
// from those in the manual.
//
// Each load has five rounds, and each round gives one ratio. The command prints a table, and fails
// if the median ratio of a load is above 1.15, if a run fails, or if a message is lost, duplicated
// or reordered. Single rounds vary by 20 % or more, so check a result near the limit with more
// rounds, such as RUNS=15.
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

	"gopush/tools/generated"
)

const usage = `usage: peers [flags] run|sdks|render|release FILE

  run      measure each load, save it in bench/results, and render (about 18 minutes)
  sdks     like run, for the SDKs and the Redis libraries of their languages (about 5 minutes)
  render   write the tables of docs/internals/benchmarks.md, and the README's table and picture, from bench/results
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
	rounds := flags.Int("runs", 0, "how often each server is measured under each load; 0 means as often as the load needs")
	only := flags.String("only", "", "measure only the loads whose names match this regular expression, and keep the other results")
	if err := flags.Parse(args); err != nil {
		return err
	}
	chosen, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	if *rounds < 0 {
		return fmt.Errorf("-runs is %d, want at least 0", *rounds)
	}
	results := filepath.Join(*root, generated.Results)
	r := runner{root: *root, results: results, rounds: *rounds, out: os.Stderr}
	switch flags.Arg(0) {
	case "run":
		return errors.Join(r.run(ctx, chosen), render(*root, results))
	case "sdks":
		return errors.Join(r.runWorkloads(ctx, sdkWorkload()), render(*root, results))
	case "render":
		return render(*root, results)
	case "release":
		if flags.NArg() != 2 {
			return errors.New("release needs one argument: the binary of the release")
		}
		return r.compareWithRelease(ctx, flags.Arg(1), chosen.MatchString, os.Stdout)
	}
	flags.Usage()
	return fmt.Errorf("unknown command %q: want run, sdks, render or release", flags.Arg(0))
}
