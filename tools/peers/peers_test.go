package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"gopush/tools/generated"
)

// newRepository returns a directory with a page that has the marks, and a fake gopush-bench that
// prints results immediately. In these results, Redis and one store lose messages, and NATS does
// not start.
func newRepository(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	page := "before\n" + generated.Begin("summary") + "stale\n" + generated.End + "\nafter\n"
	for _, part := range []string{"headline", "private", "stores", "cluster", "machine", sdksID} {
		page += generated.Begin(part) + generated.End
	}
	script := `#!/bin/sh
case "$*" in
*store*--subject\ gopush*streams*) echo '{"runs":[{"pushes_per_second":200,"cpu_us_per_push":4}],"tally":{"received":20}}' ;;
*store*--subject\ redis*streams*) echo '{"runs":[{"pushes_per_second":100,"cpu_us_per_push":5}],"tally":{"received":20}}' ;;
*keys*redis-disk*) echo '{"runs":[{"answered":{"p50_us":8000}}]}' ;;
*--expire*) echo '{"runs":[{"cpu_us_per_delivery":30,"read_back":{"received":15,"lost":5}}],"tally":{"received":20}}'; exit 1 ;;
*redis*) echo '{"runs":[{"cpu_us_per_delivery":8,"latency":{"p99_us":4000}}],"tally":{"received":20,"lost":3}}'; exit 1 ;;
*nats*) echo "gopush-bench: error: nats: start nats-server: it ended" >&2; exit 1 ;;
*streams\ read*caddy*) echo '{"runs":[{"figures":{"short_ms":1,"long_ms":2}}]}' ;;
*streams\ read*) echo '{"runs":[{"figures":{"short_ms":3,"long_ms":6}}]}' ;;
*keys*postgres*) echo '{"runs":[{"answered":{"p50_us":900},"baseline":{"answered":{"p50_us":400}},"unstored":{"answered":{"p50_us":200}},"insert_plus_unstored_us":600,"reply_by_insert_plus_unstored":1.5}]}' ;;
*keys*--subject\ gopush*) echo '{"runs":[{"pushes_per_second":105,"answered":{"p50_us":200}}]}' ;;
*keys*) echo '{"runs":[{"pushes_per_second":100,"answered":{"p50_us":500}}]}' ;;
*idle*mosquitto*) echo '{"runs":[{"bytes_per_connection":100}]}' ;;
*idle*) echo '{"runs":[{"bytes_per_connection":300}]}' ;;
*) echo '{"runs":[{"cpu_us_per_delivery":3,"latency":{"p99_us":2000}}],"tally":{"received":20}}' ;;
esac
`
	writeFile(t, filepath.Join(root, generated.Page), page)
	writeFile(t, filepath.Join(root, readmeFile), generated.Begin("speed")+generated.End)
	writeFile(t, filepath.Join(root, "bin", "gopush-bench"), script)
	writeFile(t, filepath.Join(root, "bin", "gopush"), "#!/bin/sh\necho gopush 1.2.3 go1.26.0 linux/amd64\n")
	writeFile(t, filepath.Join(root, crowdTool), `#!/bin/sh
case "$*" in
*nchan\ --threads\ 1) echo "crowd: a message was lost" >&2; exit 1 ;;
*--threads\ ?) echo '{"runs":[{"seconds":2,"latency":{"p50_us":1000,"p99_us":7000}}]}' ;;
esac
`)
	return root
}

// writeFile writes an executable file, and creates its directory.
func writeFile(t *testing.T, file, text string) {
	t.Helper()
	// A process that a parallel test forks during the write would inherit the open file. Running
	// the file could then fail with "text file busy". See https://go.dev/issue/22315.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

func readPage(t *testing.T, root string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, generated.Page))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestRunAndRender(t *testing.T) {
	t.Parallel()
	root := newRepository(t)
	results := filepath.Join(root, "bench", "results")
	var progress bytes.Buffer
	r := runner{root: root, results: results, rounds: 2, out: &progress}
	err := r.run(t.Context(), regexp.MustCompile("^broadcast-1|private-stored-64|redis-disk-512|idle|keys-single|streams-read|crowd-tls|stores-single"))
	if want := "broadcast-1, redis (6 lost, 40 messages received)"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("run returned %v, want an error with %q", err, want)
	}
	if err := render(root, results); err != nil {
		t.Fatal(err)
	}
	text := readPage(t, root)
	for _, want := range []string{
		"before\n" + generated.Begin("summary") + "\n",
		generated.End + "\nafter\n",
		"- Versions: gopush 1.2.3,",
		// These are headline figures.
		"| Workload | Figure | gopush | Redis | NATS | Mosquitto | Nchan | Name |",
		"| 100 | 300 | `idle` |",
		"|  | CPU time for each (µs) | 3.0 | 8.0 (6 lost, 40 messages received) | – (2 of 2 runs failed: gopush-bench: error: nats: start nats-server: it ended) |",
		"| 30.0 (10 lost, 30 messages read back) | 30.0 (10 lost, 30 messages read back) | 1.00 |",
		// These are rows of the summary.
		"| 6.00 | Caddy plugin: 2.00 | **the rival** | `streams-read` |",
		"| Median reply time (ms) | 0.90 | " + insertPlusUnstored.label + ": 0.60 | **the rival** |",
		"| Pushes a second | 200 | Redis: 100 | gopush |",
		"| p99 latency (ms) | 7.00 | Nchan: 7.00 | about equal | `crowd-tls` |",
		"| Messages a second | – | – | not measured |",
		// These are rows of the comparison of the stores.
		"| A single push | Median reply time (ms) | 0.20 | 8.00 | 0.90 |",
		"| Time until all have caught up (s) | – | – | – |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the page lacks %q:\n%s", want, text)
		}
	}
	if strings.Contains(text, "stale") {
		t.Errorf("the page still has the old text between the marks:\n%s", text)
	}
	if want := "idle, mosquitto, round 2: Memory (bytes) = 100"; !strings.Contains(progress.String(), want) {
		t.Errorf("progress lacks %q:\n%s", want, progress.String())
	}
}

func TestSummaryDoesNotCreditGopushWhenItLosesMessages(t *testing.T) {
	t.Parallel()
	o := &workloadResult{Series: []series{
		{Subject: gopush.id, Runs: []figures{{pushRate.name: 900, "tally.lost": 1}}},
		{Subject: centrifugeLibrary.id, Runs: []figures{{pushRate.name: 100}}},
	}}
	cells := row{metric: pushRate, subjects: []subject{gopush, centrifugeLibrary}}.compare(o)
	if got := cells[len(cells)-1]; got != "gopush failed" {
		t.Errorf("the summary says %q, want %q", got, "gopush failed")
	}
}

func TestRunFailsWithoutMatchingWorkload(t *testing.T) {
	t.Parallel()
	r := runner{root: newRepository(t), results: t.TempDir(), rounds: 1, out: io.Discard}
	if err := r.run(t.Context(), regexp.MustCompile("nothing")); err == nil {
		t.Error("a run of workloads that there are not succeeded, want an error")
	}
}

func TestMachineListNamesOnlyTheDifferences(t *testing.T) {
	t.Parallel()
	measured := func(date string) *workloadResult {
		return &workloadResult{Machine: machine{Date: date, CPU: "Z80"}, Series: []series{{Subject: gopush.id}}}
	}
	outcomes, err := loadAll(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	outcomes["connect"], outcomes["deltas"] = measured("monday"), measured("monday")
	common := outcomes["connect"].Machine.String()
	if got := describeMachines(outcomes); got != common {
		t.Errorf("after one run, machines = %q, want %q", got, common)
	}
	outcomes["idle"] = measured("sunday")
	outcomes["idle"].Machine.Versions = []string{"NATS " + notInstalled}
	if got, want := describeMachines(outcomes), common+"- Measured separately (sunday): `idle`.\n"; got != want {
		t.Errorf("after two runs, machines = %q, want %q", got, want)
	}
}

func TestRenderTwiceChangesNothing(t *testing.T) {
	t.Parallel()
	root := newRepository(t)
	var texts [2]string
	for i := range texts {
		if err := render(root, filepath.Join(root, "none")); err != nil {
			t.Fatal(err)
		}
		texts[i] = readPage(t, root)
	}
	if texts[0] != texts[1] {
		t.Errorf("rendered first %q, then %q", texts[0], texts[1])
	}
}

func TestFormatRange(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		values []float64
		want   string
	}{{nil, "–"}, {[]float64{2}, "2.0"}, {[]float64{3, 1, 9}, "3.0 (1.0–9.0)"}, {[]float64{1.01, 1.02}, "1.0"}} {
		if got := formatRange(tt.values, 1); got != tt.want {
			t.Errorf("spread(%v, 1) = %q, want %q", tt.values, got, tt.want)
		}
	}
}

func TestTableOfSDKsShowsMediansAndLosses(t *testing.T) {
	t.Parallel()
	runs := []figures{
		{"pushes_per_second_16": 1000},
		{"pushes_per_second_16": 9000},
		{"pushes_per_second_16": 2000, "tally.lost": 3, "tally.received": 7},
	}
	got := formatSDKs(&workloadResult{Machine: machine{Versions: []string{"gopush 1"}}, Series: []series{{Subject: "Go: rueidis", Runs: runs}}})
	if want := "| Go: rueidis (3 lost, 7 messages received) | – | 2,000 | – | – |"; !strings.Contains(got, want) {
		t.Errorf("the table lacks %q:\n%s", want, got)
	}
}
