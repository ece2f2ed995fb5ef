package node

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

var backupSize = flag.Int("backup", 16, "MiB of messages that TestBackupUnderLoad backs up; from 256 on, the test also checks push latency")

// pushLoad pushes messages at a steady rate. The messages of each key are numbered consecutively.
type pushLoad struct {
	n    *testkit.Node
	due  chan time.Time
	http *http.Client
	done sync.WaitGroup
	stop chan struct{}
	mu   sync.Mutex
	// latencies holds the latency of each push, measured from its scheduled time. The mutex mu
	// guards this field and the fields below.
	latencies []time.Duration
	acked     []int // number of acknowledged pushes, by key
	err       error // the error of the first push that failed
}

const (
	loadRate = 2000 // pushes per second
	loadKeys = 32
)

func startLoad(n *testkit.Node) *pushLoad {
	l := &pushLoad{
		n: n, due: make(chan time.Time, loadRate), stop: make(chan struct{}), acked: make([]int, loadKeys),
		http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: loadKeys}},
	}
	l.done.Go(l.schedule)
	for i := range loadKeys {
		l.done.Go(func() { l.push(i) })
	}
	return l
}

// schedule sends the due time of each push to l.due until the load is stopped.
func (l *pushLoad) schedule() {
	defer close(l.due)
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	next := time.Now()
	for {
		select {
		case <-l.stop:
			return
		case now := <-ticker.C:
			for ; next.Before(now); next = next.Add(time.Second / loadRate) {
				select {
				case l.due <- next:
				default: // The load is already one second behind, so skip this push.
				}
			}
		}
	}
}

func (l *pushLoad) push(key int) {
	url := l.n.AdminURL(fmt.Sprintf("/v1/push/load%d?expire=600", key))
	for due := range l.due {
		// Only this goroutine changes l.acked[key].
		err := l.pushOne(url, strconv.Itoa(l.acked[key]))
		l.mu.Lock()
		l.latencies = append(l.latencies, time.Since(due))
		l.err = cmp.Or(l.err, err)
		if err == nil {
			l.acked[key]++
		}
		l.mu.Unlock()
	}
}

func (l *pushLoad) pushOne(url, payload string) error {
	resp, err := l.http.Post(url, "", strings.NewReader(payload))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", resp.Status, text)
	}
	return nil
}

// takeStats returns the number of acknowledged messages of each key, and the 99th percentile of the
// push latency since the last call.
func (l *pushLoad) takeStats() (acked []int, p99 time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.Sort(l.latencies)
	if len(l.latencies) > 0 {
		p99 = l.latencies[len(l.latencies)*99/100]
	}
	l.latencies = nil
	return slices.Clone(l.acked), p99
}

// finish stops the load and returns the error of the first push that failed, if any.
func (l *pushLoad) finish() error {
	close(l.stop)
	l.done.Wait()
	return l.err
}

// fillStore stores about size MiB of incompressible data, in messages of 1 KiB.
func fillStore(n *testkit.Node, size int) {
	n.T.Helper()
	type item struct {
		Key    string `json:"key"`
		Base64 []byte `json:"base64"`
	}
	random := rand.NewChaCha8([32]byte{})
	for i := range size {
		batch := struct {
			Messages []item `json:"messages"`
		}{make([]item, 1000)}
		for j := range batch.Messages {
			payload := make([]byte, 1<<10)
			random.Read(payload)
			batch.Messages[j] = item{fmt.Sprint("filled", (i*1000+j)%5000), payload}
		}
		body, err := json.Marshal(&batch)
		if err != nil {
			n.T.Fatal(err)
		}
		if a := testkit.DoHTTP(n.T, "POST", n.AdminURL("/v1/push"), string(body)); a.Status != http.StatusOK || strings.Contains(a.Body, "error") {
			n.T.Fatalf("fill: %d %.300s", a.Status, a.Body)
		}
	}
}

// A backup is a consistent snapshot even though pushes continue. No push fails or is delayed for
// long.
func TestBackupUnderLoad(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--max-stored-per-key", "1000000")
	fillStore(n, *backupSize)
	checksLatency := *backupSize >= 256
	l := startLoad(n)
	if checksLatency {
		time.Sleep(15 * time.Second) // Measure the push latency without a backup.
	} else {
		testkit.Eventually(t, "pushes are made", func() bool { acked, _ := l.takeStats(); return slices.Min(acked) > 0 })
	}
	before, quiet := l.takeStats()
	memory := n.ResidentMemory()
	file := filepath.Join(t.TempDir(), "backup")
	began := time.Now()
	peak := peakMemoryDuring(n, exec.CommandContext(t.Context(), testkit.BinaryPath(), "backup", file, "--admin", n.Admin[0]))
	took := time.Since(began)
	after, busy := l.takeStats()
	if err := l.finish(); err != nil {
		t.Errorf("a push failed during the backup: %v", err)
	}
	t.Logf("%d MiB in %v; 99 %% of pushes took at most %v before, and %v meanwhile; memory grew from %d to %d MiB", *backupSize, took, quiet, busy, memory>>20, peak>>20)
	if checksLatency && (busy > 2*quiet || peak-memory > 64<<20) {
		t.Error("pushes took more than twice as long, or memory grew by more than 64 MiB")
	}
	r := startRestored(t, file, "--max-stored-per-key", "1000000")
	for i := range before {
		got := r.StoredMessages(fmt.Sprint("load", i))
		for number, m := range got {
			if m.Payload != strconv.Itoa(number) {
				t.Fatalf("message %d of key %d is %s: one before it is missing", number, i, m.Payload)
			}
		}
		if len(got) < before[i] || len(got) > after[i]+1 {
			t.Errorf("key %d has %d messages, want %d to %d: those that were stored when the backup began", i, len(got), before[i], after[i])
		}
	}
	r.ExpectInfo("filled0", (*backupSize+4)/5, 0)
}

// peakMemoryDuring runs a command and returns the node's peak memory use during that time.
func peakMemoryDuring(n *testkit.Node, command *exec.Cmd) (peak int) {
	n.T.Helper()
	ended := make(chan error, 1)
	go func() {
		output, err := command.CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%v: %w: %s", command.Args, err, output)
		}
		ended <- err
	}()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case err := <-ended:
			if err != nil {
				n.T.Fatal(err)
			}
			return peak
		case <-ticker.C:
			peak = max(peak, n.ResidentMemory())
		}
	}
}

// On a full disk, backup and restore fail with the reason and leave no files behind.
func TestBackupToAFullDisk(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	fillStore(n, 10)
	small := testkit.MountSmallDisk(t, 4)
	for _, args := range [][]string{
		{"backup", filepath.Join(small, "backup"), "--admin", n.Admin[0]},
		{"restore", backUp(n), "--data", filepath.Join(small, "data")},
	} {
		if _, stderr, code := testkit.RunCommand(t, "", args...); code != 1 || !strings.Contains(stderr, "no space left on device") {
			t.Errorf("gopush %v ended with %d and printed %q, want 1 and the reason", args, code, stderr)
		}
		if left, err := filepath.Glob(filepath.Join(small, "*")); err != nil || len(left) > 0 {
			t.Errorf("gopush %s leaves %v", args[0], left)
		}
	}
}

// A command that is interrupted, or whose terminal is closed, reports the signal and leaves no
// partial files.
func TestInterruptedBackupsLeaveNothing(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	hangups := make(chan os.Signal, 1)
	// This keeps the commands from ignoring SIGHUP if the tests were started with nohup.
	signal.Notify(hangups, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(hangups) })
	n := testkit.StartNode(t)
	fillStore(n, 10)
	whole, err := os.ReadFile(backUp(n))
	if err != nil {
		t.Fatal(err)
	}
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		for _, command := range []string{"backup", "restore"} {
			t.Run(command+" "+sig.String(), func(t *testing.T) {
				t.Parallel()
				interruptBackup(t, command, whole, sig)
			})
		}
	}
}

// interruptBackup sends a signal to gopush backup or gopush restore while the command slowly
// receives the second half of a backup.
func interruptBackup(t *testing.T, command string, backup []byte, sig syscall.Signal) {
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), testkit.BinaryPath(), "restore", "-", "--data", filepath.Join(dir, "new"))
	if command == "backup" {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { sendSlowly(w, backup) }))
		t.Cleanup(node.Close)
		cmd = exec.CommandContext(t.Context(), testkit.BinaryPath(), "backup", filepath.Join(dir, "new"), "--admin", node.URL)
	}
	var output strings.Builder
	cmd.Stderr = &output
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if command == "restore" {
		go sendSlowly(input, backup)
	}
	testkit.Eventually(t, "the command writes", func() bool { return totalFileSize(t, dir) > 1<<20 })
	if err := cmd.Process.Signal(sig); err != nil {
		t.Error(err)
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 1 || !strings.Contains(output.String(), sig.String()+" signal received") {
		t.Errorf("the command ended with %v and printed %q, want 1 and the signal", err, output.String())
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the command leaves %v, %v", left, err)
	}
}

// sendSlowly writes the first half of b at once and the rest one byte at a time. It stops when a
// write fails.
func sendSlowly(w io.Writer, b []byte) {
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	half := len(b) / 2
	for _, err := w.Write(b[:half]); err == nil && half < len(b); half++ {
		<-ticker.C
		_, err = w.Write(b[half : half+1])
		if f, ok := w.(http.Flusher); ok {
			f.Flush()
		}
	}
}
