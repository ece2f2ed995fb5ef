package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"gopush/tools/generated"
)

// runTimeout is the time limit of a run. The slowest run normally takes a minute.
const runTimeout = 4 * time.Minute

// runner measures workloads one after the other.
type runner struct {
	root    string
	results string
	rounds  int       // 0 means the number that each load needs
	out     io.Writer // receives a line for each run
}

// run measures the chosen workloads and saves each as soon as it is complete. It continues after
// a run that failed or lost messages, and names all such runs in its error.
func (r *runner) run(ctx context.Context, chosen *regexp.Regexp) error {
	all := slices.DeleteFunc(workloads(), func(w workload) bool { return !chosen.MatchString(w.id) })
	if len(all) == 0 {
		return fmt.Errorf("no load has a name that matches %q", chosen)
	}
	return r.runWorkloads(ctx, all...)
}

// runWorkloads is like run, for the given workloads.
func (r *runner) runWorkloads(ctx context.Context, all ...workload) error {
	began, host := time.Now(), describeMachine(r.root)
	var faults []error
	for _, w := range all {
		o, err := r.measure(ctx, w, 1, func(what string, f figures, err error) {
			fmt.Fprintf(r.out, "%8s  %s: %s\n", time.Since(began).Round(time.Second), what, w.progress.formatRun(f, err))
		})
		if err != nil {
			return fmt.Errorf("%s: %w", w.id, err)
		}
		for _, s := range w.subjects[1:] {
			ratios := o.ratios(w.subjects[0].id, s.id, w.progress.name)
			fmt.Fprintf(r.out, "%8s  %s, %s ÷ %s: %s\n", "", w.id, w.subjects[0].id, s.id, formatRange(ratios, 2))
		}
		o.Machine = host
		if err := generated.Save(r.results, w.id, o); err != nil {
			return err
		}
		for _, s := range o.Series {
			if text := s.describeFailures(); text != "" {
				faults = append(faults, fmt.Errorf("%s, %s%s", w.id, s.Subject, text))
			}
		}
	}
	return errors.Join(faults...)
}

// measure runs each subject of w once per round, and up to concurrency subjects at the same time. A
// failed run is part of the outcome. The error is only set if ctx ends.
func (r *runner) measure(ctx context.Context, w workload, concurrency int, report func(what string, f figures, err error)) (*workloadResult, error) {
	o := &workloadResult{Taken: time.Now().UTC().Format(time.DateTime), Args: w.args}
	subjects := slices.Clone(w.subjects)
	for _, s := range subjects {
		o.Series = append(o.Series, series{Subject: s.id, Command: strings.TrimSpace(s.env + " " + commandLine(w.args) + " " + s.flags)})
	}
	for round := range cmp.Or(r.rounds, w.rounds()) {
		for batch := range slices.Chunk(subjects, concurrency) {
			results, errs := make([]figures, len(batch)), make([]error, len(batch))
			var running sync.WaitGroup
			for i, s := range batch {
				running.Go(func() { results[i], errs[i] = r.bench(ctx, w, s) })
			}
			running.Wait()
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			for i, s := range batch {
				o.seriesOf(s.id).add(results[i], errs[i])
				report(fmt.Sprintf("%s, %s, round %d", w.id, s.id, round+1), results[i], errs[i])
			}
		}
		slices.Reverse(subjects) // No server always runs first.
	}
	return o, nil
}

// formatRun formats the metric of one run, or the error if the run failed.
func (m metric) formatRun(f figures, err error) string {
	if err != nil {
		return "failed: " + err.Error()
	}
	return m.title + " = " + generated.Number(f[m.name]/m.divisor, m.digits)
}

// commandLine returns the command for the args of a workload.
func commandLine(args string) string {
	if namesProgram(args) {
		return args
	}
	return "gopush-bench " + args
}

// namesProgram reports whether the args of a workload begin with a program, such as crowdTool,
// instead of a subcommand of gopush-bench.
func namesProgram(args string) bool { return strings.HasPrefix(args, "bin/") }

// bench runs one measurement. Lost messages are reported in the figures, not as an error.
func (r *runner) bench(ctx context.Context, w workload, s subject) (figures, error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	args := strings.Fields(commandLine(w.args) + " " + s.flags)
	if !namesProgram(w.args) {
		args[0] = filepath.Join("bin", args[0])
		args = append(args, "--runs", "1", "--json")
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Env = r.root, append(os.Environ(), strings.Fields(s.env)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if f, parseErr := parseReport(stdout.Bytes()); parseErr == nil {
		return f, nil
	}
	return nil, errors.New(lastLine(stderr.String(), err))
}

// parseReport extracts the figures and the tally from a report, which must have exactly one run.
func parseReport(report []byte) (figures, error) {
	var decoded struct {
		Runs  []map[string]any `json:"runs"`
		Tally map[string]any   `json:"tally"`
	}
	if err := json.Unmarshal(report, &decoded); err != nil {
		return nil, err
	}
	if len(decoded.Runs) != 1 {
		return nil, fmt.Errorf("%d runs, want 1", len(decoded.Runs))
	}
	f := figures{}
	f.flatten("", decoded.Runs[0])
	f.flatten("tally.", decoded.Tally)
	return f, nil
}

// lastLine returns the last line of stderr, or the text of err if stderr is empty.
func lastLine(stderr string, err error) string {
	lines := strings.Split(strings.TrimSpace(stderr), "\n")
	if last := lines[len(lines)-1]; last != "" {
		return last
	}
	return fmt.Sprint(err)
}
