package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// seedTimeout ends a seed in which a goroutine never waits, so that simulated time stands still.
const seedTimeout = 5 * time.Minute

// A search runs consecutive seeds until it reaches one of its limits.
type search struct {
	goCommand string
	first     uint64
	maxSeeds  uint64 // 0 means no limit
	maxCPU    time.Duration
	jobs      int
	runsTwice bool
	args      []string // for the simulation
}

// outcome is the result of one seed.
type outcome struct {
	seed   uint64
	output []byte
	cpu    time.Duration // user and system time
	err    error
}

// run prints the outcome of each seed. It continues after a failure, and returns an error at the
// end.
func (s *search) run() error {
	var started, finished uint64
	var cpu time.Duration
	var failed []uint64
	outcomes := make(chan outcome)
	hasMore := func() bool { return cpu < s.maxCPU && (s.maxSeeds == 0 || started < s.maxSeeds) }

	for hasMore() || finished < started {
		if hasMore() && started-finished < uint64(s.jobs) {
			seed := s.first + started
			started++
			go func() { outcomes <- s.trySeed(seed) }()
			continue
		}

		o := <-outcomes
		finished++
		cpu += o.cpu
		os.Stdout.Write(o.output)
		if o.err != nil {
			failed = append(failed, o.seed)
			fmt.Printf("FAIL seed %d (%v). To repeat it:\n\tmake simulate GO=%s SEED=%d SEEDS=1 ARGS='%s'\n",
				o.seed, o.err, s.goCommand, o.seed, strings.Join(s.args, " "))
		}
		if finished%20 == 0 || finished == started && !hasMore() {
			fmt.Printf("%d seeds from %d in %v of CPU time, %d failed\n", finished, s.first, cpu.Round(time.Second), len(failed))
		}
	}

	if len(failed) > 0 {
		return fmt.Errorf("these seeds have failed: %v", failed)
	}
	return nil
}

// trySeed runs a seed once or twice. The output has the checksum of the trace, so it shows whether
// two runs have taken the same course.
func (s *search) trySeed(seed uint64) outcome {
	first := s.runSeed(seed)
	if !s.runsTwice || first.err != nil {
		return first
	}

	second := s.runSeed(seed)
	second.cpu += first.cpu
	if !bytes.Equal(first.output, second.output) {
		second.output = append(first.output, second.output...)
		second.err = errors.New("its second run has taken another course")
	}
	return second
}

func (s *search) runSeed(seed uint64) outcome {
	ctx, cancel := context.WithTimeout(context.Background(), seedTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, append([]string{fmt.Sprint("-seed=", seed)}, s.args...)...)
	cmd.Env = []string{"GOMAXPROCS=1", "GOGC=off"}                           // Package kernel needs both.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // This prints the stacks.
	cmd.WaitDelay = 10 * time.Second

	o := outcome{seed: seed}
	o.output, o.err = cmd.CombinedOutput()
	if state := cmd.ProcessState; state != nil {
		o.cpu = state.UserTime() + state.SystemTime()
	} else {
		o.cpu = s.maxCPU // The binary cannot start, so end the search.
	}
	return o
}
