package main

import (
	"encoding/json"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"gopush/bench/measure"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// runBench runs gopush-bench and decodes its JSON into report. The command fails if a message is
// lost or duplicated.
func runBench(t *testing.T, args string, report any) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), server.BenchTool(t), strings.Fields(args+" --json")...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("gopush-bench %s: %v\n%s%s", args, err, out, stderr.String())
	}
	if err := json.Unmarshal(out, report); err != nil {
		t.Fatalf("%v in %s", err, out)
	}
}

func TestKeysCountsThePushesInEachStore(t *testing.T) {
	t.Parallel()
	for store, need := range map[string]func(*testing.T){
		"disk":                   func(*testing.T) {},
		"redis-disk --delay 1ms": func(t *testing.T) { testenv.Program(t, "redis-server") },
		"postgres --delay 1ms":   func(t *testing.T) { server.NeedPostgres(t) },
	} {
		t.Run(strings.Fields(store)[0], func(t *testing.T) {
			need(t)
			t.Parallel()
			var report measure.KeysReport
			runBench(t, "keys -k 100 -p 6 --batch 4 --runs 1 --duration 50ms --store "+store, &report)
			run := report.Runs[0]
			if run.Acknowledged < 12 || run.Tally.Received != run.Acknowledged {
				t.Errorf("%d pushes were acknowledged and %d counted, want the same number, at least 12", run.Acknowledged, run.Tally.Received)
			}
			if report.Store == measure.InPostgres && (run.PostgresCPUPerPush <= 0 || run.Baseline == nil || run.Baseline.PushesPerSecond <= 0) {
				t.Errorf("the CPU time of PostgreSQL or the baseline is missing in %+v", run)
			}
		})
	}
}

func TestCentrifugeMessagesAreCountedInRedis(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "redis-server")
	server.CentrifugeTool(t)
	nothingLost := regexp.MustCompile(`: [1-9][0-9]* messages; 0 lost, 0 doubled`)
	for _, load := range []string{"keys -k 50 -p 4 --duration 50ms", "resume -n 20 --backlog 2 --store redis"} {
		args := strings.Fields(load + " --runs 1 --delay 1ms --subject centrifuge")
		out, err := exec.CommandContext(t.Context(), server.BenchTool(t), args...).CombinedOutput()
		if err != nil || !nothingLost.Match(out) {
			t.Errorf("gopush-bench %v: %v, want all messages counted:\n%s", args, err, out)
		}
	}
}
