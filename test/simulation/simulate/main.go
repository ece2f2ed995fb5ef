// Command simulate builds the simulation with a patched copy of Go's runtime, and runs each seed in
// a process of its own. "make simulate" starts it in the root of the repository. Arguments after
// "--" go to the simulation, whose flags are in test/simulation/simulation_test.go.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"time"
)

const (
	buildDir = "bin/simulation"
	binary   = buildDir + "/simulation.test"
)

func main() {
	var s search
	flag.StringVar(&s.goCommand, "go", "go", "the go `command`")
	flag.Uint64Var(&s.first, "seed", 1, "the first seed")
	flag.Uint64Var(&s.maxSeeds, "seeds", 0, "the number of seeds; 0 means no limit")
	flag.DurationVar(&s.maxCPU, "cpu", 10*time.Minute, "begin no further seed after this much CPU time")
	flag.IntVar(&s.jobs, "jobs", 0, "how many seeds run at once; 0 means one for each core")
	flag.BoolVar(&s.runsTwice, "twice", false, "run each seed twice, and fail unless both runs have the same trace")
	flag.Parse()
	s.args = flag.Args()
	if s.jobs <= 0 {
		s.jobs = runtime.GOMAXPROCS(0)
	}

	err := build(s.goCommand)
	if err == nil {
		err = s.run()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "simulate:", err)
		os.Exit(1)
	}
}

// build compiles the simulation. The first build takes minutes, because all packages depend on the
// runtime.
func build(goCommand string) error {
	var t toolchain
	env, err := exec.Command(goCommand, "env", "-json", "GOROOT", "GOVERSION").Output()
	if err == nil {
		err = json.Unmarshal(env, &t)
	}
	if err != nil {
		return fmt.Errorf("ask %s for its version: %w", goCommand, err)
	}

	texts, err := t.patch()
	if err != nil {
		return err
	}
	overlay, err := writeOverlay(buildDir, texts)
	if err != nil {
		return err
	}

	fmt.Println("Building the simulation. The first build takes several minutes.")
	cmd := exec.Command(goCommand, "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", overlay, "-o", binary, "./test/simulation")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build the simulation: %w", err)
	}
	return nil
}
