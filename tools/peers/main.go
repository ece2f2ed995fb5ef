// Command peers measures a node beside the floor and beside other servers, under the same loads,
// on the same machine and in turn, and makes docs/benchmarks.md and docs/plots of it.
//
//	plan.go ── workloads ──> run ── gopush bench … --json ──> bench/results/*.json ──> render ──> tables, plots
//
// "make bench-peers" does all of it, "make bench-redis" what clients of Redis do, "make bench-cluster" what clusters do, "make bench-render" only the last step. It knows the command
// line of "gopush bench" and what that prints, and no package of the product.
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

const usage = `usage: peers [flags] run|keys|render

  run     measure everything, about half an hour with nothing else on the machine: bench/results
  keys    measure pushes to many keys beside the Centrifuge library, about 5 minutes, and render
  render  write the tables of docs/benchmarks.md and docs/plots from bench/results

`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := command(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func command(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("peers", flag.ExitOnError)
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), usage)
		flags.PrintDefaults()
	}
	root := flags.String("root", ".", "the repository")
	rounds := flags.Int("runs", 3, "how often each server is measured under each workload")
	only := flags.String("only", "", "regular expression: measure the workloads with a matching id, keep the rest")
	other := flags.String("other", "", "for keys: another gopush binary, whose latency on an idle node is compared")
	if err := flags.Parse(args); err != nil {
		return err
	}
	chosen, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	results := filepath.Join(*root, "bench", "results")
	r := runner{root: *root, results: results, rounds: max(1, *rounds), out: os.Stderr}
	switch flags.Arg(0) {
	case "run":
		return r.run(ctx, chosen)
	case "keys":
		return errors.Join(r.runKeys(ctx, *other), render(*root, results))
	case "render":
		return render(*root, results)
	}
	flags.Usage()
	return fmt.Errorf("what to do? %q is not run, keys or render", flags.Arg(0))
}
