//go:build linux

package main

import (
	"bufio"
	"bytes"
	"cmp"
	"os"
	"strings"
	"testing"
)

const nchanModule = "/usr/lib/nginx/modules/ngx_nchan_module.so"

func TestMain(m *testing.M) {
	if isProbe() {
		main()
		return
	}
	m.Run()
}

// need returns the path of a file that "make build deps" creates.
func need(t *testing.T, path string) string {
	t.Helper()
	if _, err := os.Stat(path); err != nil {
		if mode := os.Getenv("TESTENV"); mode == "all" || mode == "release" {
			t.Fatal(err)
		}
		t.Skipf(`run "make build deps" first: %v`, err)
	}
	return path
}

func gopushBinary() string { return cmp.Or(os.Getenv("TEST_BUILT_BINARY"), "../../bin/gopush") }

func TestEachLoadRunsOnEachServer(t *testing.T) {
	t.Parallel()
	for subject, file := range map[string]string{"gopush": gopushBinary(), "nchan": nchanModule} {
		for _, load := range []string{"broadcast", "connect", "tls"} {
			t.Run(subject+" "+load, func(t *testing.T) {
				t.Parallel()
				r, err := measureRuns(t.Context(), options{subject: subject, binary: need(t, file), load: load, threads: 1, clients: 10, users: 4, runs: 2})
				if err != nil {
					t.Fatal(err)
				}
				if r.Latency["p50_us"] <= 0 || r.Latency["max_us"] > timeout.Microseconds() {
					t.Errorf("the result %+v has impossible latencies", r)
				}
			})
		}
	}
}

func TestFaultOfOneClientFailsTheRun(t *testing.T) {
	t.Parallel()
	server, stop, err := startServer(t.Context(), t.TempDir(), options{subject: "gopush", binary: need(t, gopushBinary()), threads: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	p, err := startProbe(probePlan{server, 2})
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	c := prepareCrowd(server, 3, false)
	defer c.close()
	other, err := dialPublisher(server)
	if err != nil {
		t.Fatal(err)
	}
	defer other.conn.Close()

	if _, err := other.push("k1", 1); err != nil {
		t.Fatal(err)
	}
	if _, _, err := p.measureDuring(c.connect); err == nil || !strings.Contains(err.Error(), "message 2 of k1") {
		t.Fatalf("after a duplicate, the probe returned %v, want an error about k1", err)
	}
	c.members[1].Close()
	if err := c.check(); err == nil || !strings.Contains(err.Error(), "1 of 3 clients") {
		t.Errorf("after a lost connection, check returned %v, want an error about one client", err)
	}
}

// Each byte of the input is the number of a message.
func FuzzSubscriberWantsEachMessageOnceAndInOrder(f *testing.F) {
	for _, numbers := range [][]byte{{1, 2, 3}, {1, 2}, {1, 3, 4}, {1, 1, 2, 3}, {2, 1, 3}} {
		f.Add(numbers)
	}
	f.Fuzz(func(t *testing.T, numbers []byte) {
		var stream bytes.Buffer
		for _, n := range numbers {
			stream.Write([]byte{0x81, 126, 0, 128})
			stream.Write(payload("k", int(n)))
		}
		stream.Write(numbers) // This is not a valid frame.
		s := subscriber{in: bufio.NewReader(&stream), key: "k"}
		if err := s.readUpTo(3); (err == nil) != bytes.HasPrefix(numbers, []byte{1, 2, 3}) {
			t.Errorf("reading the messages %v returned %v", numbers, err)
		}
	})
}
