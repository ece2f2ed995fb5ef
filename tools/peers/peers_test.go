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
	page := "before\n" + generated.Begin("summary") + "stale\n" + generated.End + "\nafter\n" + generated.Begin("machine") + generated.End + generated.Begin("stores") + generated.End
	tables := ""
	for _, s := range sections() {
		tables += generated.Begin(s.id) + generated.End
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
*floor*) echo '{"runs":[{"cpu_us_per_delivery":4}],"tally":{"received":20}}' ;;
*) echo '{"runs":[{"cpu_us_per_delivery":3,"latency":{"p99_us":2000}}],"tally":{"received":20}}' ;;
esac
`
	writeFile(t, filepath.Join(root, generated.SummaryPage), page)
	writeFile(t, filepath.Join(root, generated.ResultsPage), tables)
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

// readPages returns the concatenated text of the pages that render writes.
func readPages(t *testing.T, root string) (all []byte) {
	t.Helper()
	for _, page := range []string{generated.SummaryPage, generated.ResultsPage} {
		text, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	return all
}

func TestRunAndRender(t *testing.T) {
	t.Parallel()
	root := newRepository(t)
	results := filepath.Join(root, "bench", "results")
	var progress bytes.Buffer
	r := runner{root: root, results: results, rounds: 2, out: &progress}
	err := r.run(t.Context(), regexp.MustCompile("^broadcast-1|unicast-stored|redis-disk-512|idle|keys-million|keys-single|streams-read|crowd-tls|stores-single"))
	if want := "broadcast-1, redis (6 lost, 40 messages received)"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("run returned %v, want an error with %q", err, want)
	}
	if err := render(root, results); err != nil {
		t.Fatal(err)
	}
	text := readPages(t, root)
	for _, want := range []string{
		"before\n" + generated.Begin("summary") + "\n",
		"    gopush-bench " + broadcastOneInFlight + "  # broadcast-1\n",
		"| gopush, TCP | 3.00 | 0.75 |",
		"| Redis (6 lost, 40 messages received) | 8.00 |",
		"| NATS (2 of 2 runs failed: gopush-bench: error: nats: start nats-server: it ended) | – |",
		"| 64 HTTP publishers, stored on disk | gopush, TCP (10 lost, 30 messages read back) | 30.0 |",
		"| 512 pushes in flight | gopush | 200 | 2.00 | 4.00 |",
		"| Redis | 100 | 1.00 | 5.00 |",
		"| gopush | 200 | 0.40 |",
		"| gopush, TCP | 300 | 286 |",
		"| gopush | 900 | 400 | 200 | 1.50 |",
		"| Caddy plugin | 1.00 | 2.00 |",
		"    bin/crowd --load tls -n 3000  # crowd-tls\n",
		"|\n\nMeasured with gopush 1.2.3.\n\n    gopush-bench idle",
		"| gopush, 2 threads | 1.00 | 7.00 | 2.00 |",
		"| Nchan, 1 thread (2 of 2 runs failed: crowd: a message was lost) | – |",
		// These are rows of the summary.
		"| 6.00 | Caddy plugin: 2.00 | 3.00 | Caddy plugin |",
		"| Median reply time (µs) | 900 | " + insertPlusUnstored.label + ": 600 | 1.50 |",
		"| Pushes per second | 200 | Redis: 100 | 2.00 | gopush | 1.2.3 |",
		"| Bytes per connection | 300 | Mosquitto: 100 | 3.00 | Mosquitto |",
		"| Pushes per second | 105 | Centrifuge library: 100 | 1.05 | about equal |",
		"| Messages per second | – | – | – | not measured | – |",
		// These are rows of the comparison of the stores.
		"| A single stored push | Median reply time (ms) | 0.2 | 8.0 | 0.9 | 1.2.3 |",
		"| Time until all clients have caught up (s) | – | – | – |",
		generated.End + "\nafter\n",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the page lacks %q:\n%s", want, text)
		}
	}
	if strings.Contains(string(text), "stale") {
		t.Errorf("the page still has the old text between the marks:\n%s", text)
	}
	for _, s := range sections() {
		if plot, err := os.ReadFile(filepath.Join(root, "docs", "internals", "plots", s.id+".svg")); bytes.Contains(plot, []byte("</svg>")) != (s.plot != "") {
			t.Errorf("plot of %s: %.80q, %v", s.id, plot, err)
		}
	}
	if want := "broadcast-1, redis, round 2: CPU time per delivery (µs) = 8.00"; !strings.Contains(progress.String(), want) {
		t.Errorf("progress lacks %q:\n%s", want, progress.String())
	}
}

func TestSummaryDoesNotCreditGopushWhenItLosesMessages(t *testing.T) {
	t.Parallel()
	o := &workloadResult{Series: []series{
		{Subject: gopush.id, Runs: []figures{{pushRate.name: 900, "tally.lost": 1}}},
		{Subject: centrifugeLibrary.id, Runs: []figures{{pushRate.name: 100}}},
	}}
	cells := summaryRow{metric: pushRate, subject: gopush, competitors: []subject{centrifugeLibrary}}.cells(o)
	if got := cells[len(cells)-1]; got != "gopush failed" {
		t.Errorf("the summary says %q, want %q", got, "gopush failed")
	}
}

func TestSummaryNamesOnlySubjectsThatAreMeasured(t *testing.T) {
	t.Parallel()
	measured := map[[2]string]bool{}
	for _, w := range workloads() {
		for _, s := range w.subjects {
			measured[[2]string{w.id, s.id}] = true
		}
	}
	for _, row := range summaryRows() {
		for _, s := range append(row.competitors, row.subject) {
			if !measured[[2]string{row.workload, s.id}] {
				t.Errorf("the row %q needs %q in the workload %q, which the plan lacks", row.title, s.id, row.workload)
			}
		}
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
		return &workloadResult{Machine: machine{Date: date, CPU: "Z80"}, Series: []series{{Subject: baseline.id}}}
	}
	outcomes, err := loadAll(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	outcomes["connect"], outcomes["resume"] = measured("monday"), measured("monday")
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
		texts[i] = string(readPages(t, root))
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
