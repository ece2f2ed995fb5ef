//go:build unix

// Mutation measures whether the tests notice a missing condition in the code for access,
// revocation, bans and erasure. "make mutate" runs it in the root of the repository.
//
// It draws conditions at random, and reports for each one which test fails without it. A condition
// that no test finds needs a test, or is redundant, or only saves time. A person must decide which,
// so such a survivor is no error. The file bin/mutation/unreached.txt lists all conditions, drawn or
// not, that have made no difference in the tests that have run.
//
// Most of these conditions are tested through a running node. Building a node for each of them
// would take hours, so there is only one build, in which each condition has a switch.
package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"

	"gopush/internal/base/parallel"
)

type options struct {
	goCommand            string
	seed                 uint64
	count, jobs          int
	only, packages, skip regexp.Regexp
}

func main() {
	var o options
	flag.StringVar(&o.goCommand, "go", "go", "the go `command`")
	flag.Uint64Var(&o.seed, "seed", 1, "the seed of the draw")
	flag.IntVar(&o.count, "count", 50, "the number of conditions to draw")
	flag.IntVar(&o.jobs, "jobs", 4, "the number of tests that run at once")
	flag.TextVar(&o.only, "only", regexp.MustCompile(""), "draw only conditions whose place or text matches this `regexp`")
	flag.TextVar(&o.packages, "packages", regexp.MustCompile(""), "run only the tests of the packages that match this `regexp`")
	flag.TextVar(&o.skip, "skip", regexp.MustCompile("^$"), "leave out the tests that match this `regexp`")
	flag.Parse()

	if err := run(&o); err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

func run(o *options) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	dir, err := filepath.Abs("bin/mutation")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	b := &build{goCommand: o.goCommand, dir: dir}
	if err := b.writeOverlay(); err != nil {
		return fmt.Errorf("add the switches: %w", err)
	}

	d := &draw{
		conditions: o.choose(b.conditions), run: b.run, jobs: o.jobs,
		out: os.Stdout, foundBy: map[condition]test{}, isReached: map[condition]bool{},
	}
	d.printf("The seed %d draws %d of %d conditions.\n", o.seed, len(d.conditions), len(b.conditions))
	defer d.report()

	for _, pkg := range testedPackages {
		if !o.packages.MatchString(pkg) || len(d.survivors(d.conditions)) == 0 {
			continue
		}
		if err := o.tryPackage(ctx, b, d, pkg); err != nil {
			return err
		}
		if err := writeUnreached(b, d); err != nil {
			return err
		}
		d.printf("%d are left after %s.\n", len(d.survivors(d.conditions)), pkg)
	}
	return nil
}

// choose returns the conditions that the options draw.
func (o *options) choose(all []condition) (chosen []condition) {
	for _, i := range rand.New(rand.NewPCG(o.seed, 0)).Perm(len(all)) {
		if len(chosen) < o.count && o.only.MatchString(all[i].String()) {
			chosen = append(chosen, all[i])
		}
	}
	return chosen
}

func (o *options) tryPackage(ctx context.Context, b *build, d *draw, pkg string) error {
	if err := b.compileTests(ctx, pkg); err != nil {
		return err
	}
	tests, err := b.listTests(ctx, pkg)
	if err != nil {
		return err
	}
	tests = slices.DeleteFunc(tests, func(t test) bool { return o.skip.MatchString(t.String()) })

	jobs := o.jobs
	if pkg == contractPackage {
		jobs = min(jobs, 2) // Each promise starts several nodes.
	}
	return parallel.Each(len(tests), jobs, func(i int) error { return d.try(ctx, tests[i]) })
}

func writeUnreached(b *build, d *draw) error {
	var text []byte
	for _, c := range b.conditions {
		if !d.isReached[c] {
			text = fmt.Appendln(text, c)
		}
	}
	return os.WriteFile(b.path("unreached.txt"), text, 0o644)
}
