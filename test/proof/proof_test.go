package proof_test

import (
	"cmp"
	"context"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testenv"
	"gopush/internal/testkit/server"
	"gopush/test/proof"
)

var (
	seed   = flag.Uint64("proof.seed", 1, "seed of the first run; the later ones count on")
	length = flag.Duration("proof.run", 12*time.Second, "load of a run")
	hours  = flag.Float64("proof.hours", 0, "runs of TestProof, one after the other, of each kind; 0: one of each")
	only   = flag.String("proof.only", "", "runs of TestProof whose names contain this, only")
	result = flag.String("proof.results", "", "file that the reports of the runs are added to, as JSON")
	other  = flag.String("proof.binary", "", "absolute path of a gopush binary to check instead of a build of this tree")
)

// trial is a kind of run.
type trial struct {
	name       string
	withFaults bool  // the binary is built with fault injection
	long       bool  // runs only if -proof.hours is set or -proof.only selects it
	needs      error // why the run is not possible on this machine, or nil

	// brief halves the load's duration if neither hours nor a name are given, as in CI.
	brief bool
	// scenarioEvery is the time between the starts of two scenarios. The default is 4 s.
	scenarioEvery time.Duration

	programs []string // programs that the run starts besides gopush
	start    func(t *testing.T, binary, dir string) (proof.Config, error)
}

// trials returns all kinds of runs.
func trials() []trial {
	return append([]trial{
		{name: "one node", start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			topology, err := proof.Single(binary, dir)
			return proof.Config{Topology: topology, Faults: []proof.Kind{proof.KillNode(), proof.HaltNode(), proof.RestartNode()}}, err
		}},
		{name: "restores from backups", start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			topology, err := proof.Single(binary, dir)
			if err == nil {
				topology.Name = "one node, embedded store, restored from backups"
			}
			return proof.Config{Topology: topology, Faults: []proof.Kind{proof.RestoreBackup()}}, err
		}},
		{name: "cluster with etcd", programs: []string{"redis-server", "etcd"}, start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			topology, err := proof.Cluster(binary, dir, "etcd")
			return proof.Config{Topology: topology, Faults: []proof.Kind{
				proof.KillNode(), proof.HaltNode(), proof.RestartNode(), proof.KillStore(), proof.HaltStore(), proof.KillRegistry(),
			}}, err
		}},
		{name: "cluster with static nodes", programs: []string{"redis-server"}, start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			topology, err := proof.Cluster(binary, dir, "static")
			return proof.Config{Topology: topology, Lanes: 2, Faults: []proof.Kind{
				proof.KillNode(), proof.HaltNode(), proof.RestartNode(), proof.KillStore(), proof.HaltStore(),
			}}, err
		}},
		{name: "one node broken from inside", withFaults: true, start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			topology, err := proof.Single(binary, dir)
			if err == nil {
				topology.Name = "one node, embedded store, broken from inside"
				topology.BreakInside(dir, true)
			}
			losing := proof.LosePower()
			losing.Weight = 4
			return proof.Config{Topology: topology, Faults: []proof.Kind{
				losing, proof.FailDisk(), proof.FillDisk(), proof.SlowDisk(), proof.StallDisk(), proof.SetClock(time.Minute), proof.ExhaustDescriptors(),
			}}, err
		}},
	}, networks()...)
}

// TestProof checks that the guarantees in docs/guarantees.md hold while faults are injected. To
// repeat a failed run, use -proof.seed and -proof.only.
func TestProof(t *testing.T) {
	t.Parallel()
	chosen := slices.DeleteFunc(trials(), func(tr trial) bool {
		return !strings.Contains(tr.name, *only) || tr.long && *only == "" && *hours == 0
	})
	if len(chosen) == 0 {
		t.Fatalf("no run is called %q", *only)
	}
	begun, next := time.Now(), *seed
	for first := true; first || time.Since(begun).Hours() < *hours; first = false {
		for _, tr := range chosen {
			t.Run(tr.name, func(t *testing.T) { tr.run(t, next) })
			next++
		}
	}
}

// run makes one run and fails the test if a guarantee is violated. The files of a failed run are
// kept.
func (tr trial) run(t *testing.T, seed uint64) {
	testenv.Slow(t)
	testenv.Need(t, "root and network namespaces", func() error { return tr.needs })
	for _, program := range tr.programs {
		testenv.Program(t, program)
	}
	cfg, err := tr.start(t, build(t, tr.withFaults), keptDir(t))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Seed, cfg.Duration, cfg.Log = seed, *length, t.Output()
	if tr.brief && *only == "" && *hours == 0 {
		cfg.Duration /= 2
	}
	cfg.Scenarios = proof.Scenarios(seed, int(cfg.Duration/cmp.Or(tr.scenarioEvery, 4*time.Second)))
	report := run(t, cfg)
	t.Log(report)
	if report.Broken() {
		t.Errorf("promises were broken in the run with -proof.seed %d -proof.only %q", seed, tr.name)
	}
	record(t, report)
}

// run calls proof.Run with a timeout, and fails the test if the run cannot be completed.
func run(t *testing.T, cfg proof.Config) *proof.Report {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), cfg.Duration+10*time.Minute)
	defer cancel()
	report, err := proof.Run(ctx, cfg)
	if err != nil {
		t.Fatalf("seed %d: %v", cfg.Seed, err)
	}
	return report
}

// record adds a report to the results.
func record(t *testing.T, report *proof.Report) {
	t.Helper()
	if *result == "" {
		return
	}
	s, err := proof.ReadSummary(*result)
	if err != nil {
		t.Fatal(err)
	}
	s.Add(report)
	if err := s.WriteFile(*result); err != nil {
		t.Fatal(err)
	}
}

// keptDir returns a directory that is removed with the test unless that has failed.
func keptDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "gopush-proof-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("logs and stores of the run are in %s", dir)
			return
		}
		os.RemoveAll(dir)
	})
	return dir
}

// build returns the binary to check: the one of -proof.binary, or else a build of this tree. If
// withFaults is set, the build has fault injection.
func build(t *testing.T, withFaults bool) string {
	t.Helper()
	if *other != "" {
		if withFaults {
			t.Skip("-proof.binary does not apply: this test needs a build with fault injection")
		}
		return *other
	}
	if withFaults {
		return server.FaultBinary(t)
	}
	return server.Binary(t)
}

// The tables in docs/reliability.md must match testdata/results.json.
func TestTablesAreThoseOfTheResults(t *testing.T) {
	t.Parallel()
	s, err := proof.ReadSummary(filepath.Join("testdata", "results.json"))
	if err != nil {
		t.Fatal(err)
	}
	page := filepath.Join("..", "..", "docs", "reliability.md")
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	const begin, end = "<!-- generated -->\n", "<!-- end -->\n"
	before, rest, ok := strings.Cut(string(text), begin)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		t.Fatalf("%s has no place for the results", page)
	}
	want := before + begin + s.Tables() + end + after
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want != string(text) {
		t.Errorf("%s has other tables than test/proof/testdata/results.json: run go test ./test/proof -run Tables -update", page)
	}
}

var update = flag.Bool("update", false, "write the tables of docs/reliability.md")
