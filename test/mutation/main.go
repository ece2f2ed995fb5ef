//go:build unix

// Mutation measures whether the tests notice a missing condition in the product's Go code, or in
// the element <gopush-live>. "make mutate" runs it in the root of the repository. For the Go code,
// only the tests that CI runs count.
//
// It draws conditions at random, and reports for each one which test fails without it. A condition
// that no test finds needs a test, or is redundant, or only saves time. A person must decide which,
// so such a survivor is no error. The file bin/mutation/unreached.txt lists all conditions, drawn or
// not, that have made no difference in the tests that have run.
//
// Many conditions are tested through a running node. Building a node for each of them
// would take hours, so there is only one build, in which each condition has a switch.
package main

import (
	"cmp"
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
	isForElement         bool
	only, packages, skip regexp.Regexp
}

func main() {
	var o options
	flag.StringVar(&o.goCommand, "go", "go", "the go `command`")
	flag.Uint64Var(&o.seed, "seed", 1, "the seed of the draw")
	flag.IntVar(&o.count, "count", 0, "the number of conditions to draw; 0 means 40, or 20 with -element")
	flag.BoolVar(&o.isForElement, "element", false, "draw from the element <gopush-live> instead of the Go code")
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

func run(o *options) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	dir, err := filepath.Abs("bin/mutation")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	b := &build{goCommand: o.goCommand, dir: dir, isForElement: o.isForElement}
	drawn, suites, err := o.plan(ctx, b)
	if err != nil {
		return err
	}

	d := &draw{
		conditions: drawn, run: b.run, jobs: o.jobs,
		out: os.Stdout, foundBy: map[condition]test{}, isReached: map[condition]bool{},
	}
	d.printf("The seed %d draws %d of %d conditions.\n", o.seed, len(d.conditions), len(b.conditions))
	defer func() {
		d.report()
		if err != nil {
			d.printf("THE DRAW IS INCOMPLETE, so the remaining tests may still find the others.\n")
		}
	}()

	for _, s := range suites {
		if !o.packages.MatchString(s.String()) || !slices.ContainsFunc(d.survivors(d.conditions), s.canReach) {
			continue
		}
		if err := o.trySuite(ctx, b, d, s); err != nil {
			return err
		}
		if err := writeUnreached(b, d); err != nil {
			return err
		}
		d.printf("Left after %v: %d\n", s, len(d.survivors(d.conditions)))
	}
	return nil
}

// plan prepares the build, and returns the drawn conditions and the tests that may notice them.
func (o *options) plan(ctx context.Context, b *build) (drawn []condition, suites []suite, err error) {
	if o.isForElement {
		err := b.prepareElement(ctx)
		return o.choose(b.conditions, cmp.Or(o.count, 20)), elementSuites, err
	}

	ciList, err := os.ReadFile("test/ci.txt")
	if err != nil {
		return nil, nil, err
	}
	m, err := loadModule(ctx, o.goCommand)
	if err != nil {
		return nil, nil, err
	}
	if err := b.prepareGo(m); err != nil {
		return nil, nil, fmt.Errorf("add the switches: %w", err)
	}
	drawn = o.choose(b.conditions, cmp.Or(o.count, 40))
	return drawn, planSuites(m, string(ciList), drawn), nil
}

// choose returns up to count conditions that the options draw.
func (o *options) choose(all []condition, count int) (chosen []condition) {
	for _, i := range rand.New(rand.NewPCG(o.seed, 0)).Perm(len(all)) {
		if len(chosen) < count && o.only.MatchString(all[i].String()) {
			chosen = append(chosen, all[i])
		}
	}
	return chosen
}

func (o *options) trySuite(ctx context.Context, b *build, d *draw, s suite) error {
	if err := b.compileTests(ctx, s); err != nil {
		return err
	}
	tests, err := b.listTests(ctx, s)
	if err != nil {
		return err
	}
	tests = slices.DeleteFunc(tests, func(t test) bool { return o.skip.MatchString(t.String()) })

	jobs := o.jobs
	if s.isSlow {
		jobs = min(jobs, 2) // Such a test starts several servers.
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
