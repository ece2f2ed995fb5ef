package proof_test

import (
	"cmp"
	"context"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof"
)

var (
	seed         = flag.Uint64("proof.seed", 1, "seed of the first run; each later run adds 1")
	loadDuration = flag.Duration("proof.run", 0, "duration of the load of each run; 0 means 12 s, and 8 s in make check and make test-all")
	hours        = flag.Float64("proof.hours", 0, "hours for which TestProof repeats its runs; 0 means one run of each kind")
	only         = flag.String("proof.only", "", "make only the runs of TestProof whose names match this regular expression")
	resultsFile  = flag.String("proof.results", "", "file that the reports of the runs are added to, as JSON lines")
	otherBinary  = flag.String("proof.binary", "", "absolute path of a gopush binary to check instead of a build of this tree")
)

// maxScenarios limits the number of scenarios in a long run. Each scenario keeps its clients
// connected, and several megabytes of payloads in memory, until the run ends.
const maxScenarios = 60

// testCase is a kind of run.
type testCase struct {
	name        string
	withFaults  bool  // the binary is built with fault injection
	long        bool  // runs only if -proof.hours is set or -proof.only selects it
	unavailable error // why the run is not possible on this machine, or nil

	// isRepetition means that each fault is also part of another run; see testenv.Repetition.
	isRepetition bool
	// losesMessages means that the faults lose acknowledged messages, and the checker must notice.
	losesMessages bool
	// restores means that the faults may take the store back to an earlier state.
	restores bool
	// scenarioInterval is the time between the starts of two scenarios. The default is 4 s.
	scenarioInterval time.Duration
	// minDuration is the shortest load that has room for one of the run's faults.
	minDuration time.Duration

	programs []string // programs that the run starts besides gopush
	start    startFunc
}

// A startFunc returns the topology and the faults of a run, whose files are in dir.
type startFunc func(t *testing.T, binary, dir string) (proof.Config, error)

func startSingleNode(_ *testing.T, binary, dir string) (proof.Config, error) {
	topology, err := proof.NewSingleNode(binary, dir)
	return proof.Config{Topology: topology, Faults: []proof.FaultKind{proof.KillNode(), proof.PauseNode(), proof.RestartNode()}, WakeUps: true}, err
}

func startRedisAsRegistry(_ *testing.T, binary, dir string) (proof.Config, error) {
	topology, err := proof.NewCluster(binary, dir, "store")
	return proof.Config{Topology: topology, ConcurrentFaults: 2, WakeUps: true, Faults: []proof.FaultKind{
		proof.KillNode(), proof.PauseNode(), proof.RestartNode(), proof.KillStore(), proof.PauseStore(),
	}}, err
}

// testCases returns all kinds of runs.
func testCases() []testCase {
	return slices.Concat([]testCase{
		{name: "one node", start: startSingleNode},
		{name: "restores from backups", restores: true, start: startWithRestores},
		{name: "cluster with etcd", isRepetition: true, programs: []string{"redis-server", "etcd"}, start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			topology, err := proof.NewCluster(binary, dir, "etcd")
			return proof.Config{Topology: topology, WakeUps: true, Faults: []proof.FaultKind{
				proof.KillNode(), proof.PauseNode(), proof.RestartNode(), proof.KillStore(), proof.PauseStore(), proof.KillRegistry(),
			}}, err
		}},
		{name: "cluster with static nodes", programs: []string{"redis-server"}, start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			topology, err := proof.NewCluster(binary, dir, "static")
			return proof.Config{Topology: topology, ConcurrentFaults: 2, WakeUps: true, Faults: []proof.FaultKind{
				proof.KillNode(), proof.PauseNode(), proof.RestartNode(), proof.KillStore(), proof.PauseStore(),
			}}, err
		}},
		{name: "cluster with Redis as registry", long: true, programs: []string{"redis-server"}, start: startRedisAsRegistry},
		{name: "one node broken from inside", withFaults: true, start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			topology, err := proof.NewSingleNode(binary, dir)
			if err == nil {
				topology.Name = "one node, embedded store, broken from inside"
				topology.EnableFaultInjection(dir, true)
			}
			powerLoss := proof.LosePower()
			powerLoss.Weight = 4
			// A deadline that is set while the clock is ahead keeps the run waiting for a minute.
			return proof.Config{Topology: topology, WakeUps: *hours > 0 || *only != "", Faults: []proof.FaultKind{
				powerLoss, proof.FailDisk(), proof.FillDisk(), proof.SlowDisk(), proof.StallDisk(), proof.SetClock(time.Minute), proof.ExhaustDescriptors(),
			}}, err
		}},
	}, networkCases(), postgresCases(), redisLossCases(), accessCases(), twoVersionCases(), overlapCases(), longFaultCases())
}

// TestProof checks that the guarantees in docs/reference/guarantees.md hold while faults are
// injected. To repeat a failed run, use -proof.seed and -proof.only.
func TestProof(t *testing.T) {
	t.Parallel()
	pattern, err := regexp.Compile(*only)
	if err != nil {
		t.Fatal(err)
	}
	chosen := slices.DeleteFunc(testCases(), func(tc testCase) bool {
		return !pattern.MatchString(tc.name) || tc.long && *only == "" && *hours == 0
	})
	if len(chosen) == 0 {
		t.Fatalf("no run is called %q", *only)
	}
	for i, start := 0, time.Now(); i < len(chosen) || time.Since(start).Hours() < *hours; i++ {
		tc := chosen[i%len(chosen)]
		t.Run(tc.name, func(t *testing.T) { tc.run(t, *seed+uint64(i)) })
	}
}

// run makes one run and fails the test if a guarantee is violated. The files of a failed run are
// kept.
func (tc testCase) run(t *testing.T, seed uint64) {
	testenv.Slow(t)
	if tc.isRepetition {
		testenv.Repetition(t)
	}
	testenv.Need(t, "root and network namespaces", func() error { return tc.unavailable })
	for _, program := range tc.programs {
		testenv.Program(t, program)
	}
	cfg, err := tc.start(t, binaryUnderTest(t, tc.withFaults), dirKeptOnFailure(t))
	if err != nil {
		t.Fatal(err)
	}
	cfg.Seed, cfg.Duration, cfg.Log = seed, cmp.Or(*loadDuration, 12*time.Second), t.Output()
	if isLight() {
		cfg.Duration, cfg.Load.Subscribers = cmp.Or(*loadDuration, 8*time.Second), cmp.Or(cfg.Load.Subscribers, 8)
		tc.scenarioInterval = max(tc.scenarioInterval, 8*time.Second)
	}
	cfg.Duration = max(cfg.Duration, tc.minDuration)
	cfg.WakeUps = cfg.WakeUps && isAtLeast(t, cfg.Topology, 3)
	cfg.SDK = true
	cfg.LosesData = tc.losesMessages || tc.restores
	// Older nodes know neither Pusher nor streams.
	if cfg.Access == nil && isAtLeast(t, cfg.Topology, 4) {
		cfg.Pusher, cfg.Streams = true, true
	}
	cfg.Replaces = cfg.Streams && !cfg.LosesData && isAtLeast(t, cfg.Topology, 5)
	// In version 0.5.0, an edit that races a replacement can remove both messages.
	cfg.Edits = cfg.Replaces && isAtLeast(t, cfg.Topology, 6)
	// The large backlogs of the scenarios would pile up during the long faults of the end of access.
	if cfg.Access == nil {
		count := int(cfg.Duration / cmp.Or(tc.scenarioInterval, 4*time.Second))
		cfg.Scenarios = append(cfg.Scenarios, proof.Scenarios(seed, min(count, maxScenarios))...)
	}
	report := run(t, cfg)
	t.Log(report)
	if report.HasViolations() {
		t.Errorf("guarantees were violated in the run with -proof.seed %d -proof.only %q", seed, tc.name)
	}
	if tc.losesMessages && report.Allowed[proof.Lost] == 0 {
		t.Error("the checker found no lost message, although the faults lose messages")
	}
	if report.SharedRequests == 0 {
		t.Error("the Go SDK has shared no request, so the run proves nothing about shared requests")
	}
	recordReport(t, report)
}

// isLight reports whether this is "make check" or "make test-all", whose runs have a lighter load.
func isLight() bool { return *only == "" && *hours == 0 && os.Getenv(testenv.Variable) == testenv.All }

// isAtLeast reports whether all nodes have at least the version 0.minor.
func isAtLeast(t *testing.T, topology *proof.Topology, minor int) bool {
	t.Helper()
	ok, err := topology.IsAtLeast(0, minor)
	if err != nil {
		t.Fatal(err)
	}
	return ok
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

// recordReport adds a report to the results.
func recordReport(t *testing.T, report *proof.Report) {
	t.Helper()
	if *resultsFile == "" {
		return
	}
	if err := proof.AppendReport(*resultsFile, report); err != nil {
		t.Fatal(err)
	}
}

// dirKeptOnFailure returns a new directory. It is removed when the test ends, unless the test has
// failed.
func dirKeptOnFailure(t *testing.T) string {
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

// binaryUnderTest returns the binary to check: the one of -proof.binary, or else a build of this
// tree. If withFaults is set, the build has fault injection.
func binaryUnderTest(t *testing.T, withFaults bool) string {
	t.Helper()
	if *otherBinary != "" {
		if withFaults {
			t.Skip("-proof.binary does not apply: this test needs a build with fault injection")
		}
		return *otherBinary
	}
	if withFaults {
		return server.FaultBinary(t)
	}
	return server.Binary(t)
}

// The totals in docs/internals/reliability.md must match testdata/results.jsonl.
func TestTablesMatchResults(t *testing.T) {
	t.Parallel()
	s, err := proof.ReadSummary(filepath.Join("testdata", "results.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	page := filepath.Join("..", "..", "docs", "internals", "reliability.md")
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
	want := before + begin + s.Totals() + end + after
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want != string(text) {
		t.Errorf("%s has totals that do not match test/proof/testdata/results.jsonl: run go test ./test/proof -run Tables -update", page)
	}
}

var update = flag.Bool("update", false, "write the totals of docs/internals/reliability.md")
