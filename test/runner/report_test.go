package main

import (
	"strings"
	"testing"
)

const events = `{"Action":"output","Package":"a","Test":"TestGood","Output":"=== RUN   TestGood\n"}
{"Action":"output","Package":"a","Test":"TestGood","Output":"    a_test.go:1: not of interest\n"}
{"Action":"pass","Package":"a","Test":"TestGood/part","Elapsed":1.2}
{"Action":"pass","Package":"a","Test":"TestGood","Elapsed":1.5}
{"Action":"output","Package":"a","Test":"TestStores/redis","Output":"    a_test.go:2: left out: needs redis-server\n"}
{"Action":"output","Package":"a","Test":"TestStores/redis","Output":"--- SKIP: TestStores/redis (0.00s)\n"}
{"Action":"skip","Package":"a","Test":"TestStores/redis"}
{"Action":"output","Package":"a","Test":"TestLong","Output":"    a_test.go:3: left out: slow\n"}
{"Action":"skip","Package":"a","Test":"TestLong"}
{"Action":"output","Package":"a","Test":"TestProc","Output":"    a_test.go:4: reads /proc\n"}
{"Action":"skip","Package":"a","Test":"TestProc"}
{"Action":"output","Package":"a","Output":"PASS\n"}
{"Action":"output","Package":"a","Output":"processor time of the package: 700ms\n"}
{"Action":"output","Package":"a","Output":"ok  \ta\t0.1s\n"}
{"Action":"pass","Package":"a","Elapsed":2}
{"Action":"output","Package":"b","Test":"TestBad","Output":"    b_test.go:1: got 1, want 2\n"}
{"Action":"output","Package":"b","Test":"TestBad","Output":"--- FAIL: TestBad (0.00s)\n"}
{"Action":"fail","Package":"b","Test":"TestBad","Elapsed":3}
{"Action":"output","Package":"b","Test":"TestHangs","Output":"panic: test timed out\n"}
{"Action":"output","Package":"b","Output":"FAIL\tb\t9s\n"}
{"Action":"fail","Package":"b","Elapsed":9}
{"Action":"build-output","ImportPath":"c","Output":"c.go:1: syntax error\n"}
{"Action":"output","Package":"c","Output":"FAIL\tc [build failed]\n"}
{"Action":"fail","Package":"c"}
not an event
`

const printed = `ok  	a	0.1s
--- FAIL: TestBad (0.00s)
    b_test.go:1: got 1, want 2
--- FAIL: TestHangs (did not end)
panic: test timed out
FAIL	b	9s
c.go:1: syntax error
FAIL	c [build failed]
not an event

Skipped (reads /proc):
  a: TestProc

Left out (needs redis-server):
  a: TestStores/redis

Left out (slow):
  a: TestLong

Slowest tests:
     3.0s  b TestBad
     1.5s  a TestGood

Slowest packages:
  elapsed processor
     9.0s      0.0s  b
     2.0s      0.7s  a
     0.0s      0.0s  c

Failed (3, and 2 passed):
  b: TestBad TestHangs
` + "  c: \n" + `
Left out:    1 slow tests
Left out:    1 tests that need more than Go
Left out:    1 tests that do not apply here
`

func TestReportShowsFailuresTimesAndWhatDidNotRun(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	if err := r.read(strings.NewReader(events)); err != nil {
		t.Fatal(err)
	}
	r.printLists(&out)
	r.printTotals()
	if out.String() != printed {
		t.Errorf("the report is\n%s\nwant\n%s", &out, printed)
	}
}

// If a process is killed while parallel tests run, "go test -json" attributes its last output to
// the test that ended last, not to the test that hangs.
func TestReportNamesASilentHangingTestAndKeepsTheStacks(t *testing.T) {
	const killed = `{"Action":"run","Package":"a","Test":"TestHangs"}
{"Action":"pause","Package":"a","Test":"TestHangs"}
{"Action":"run","Package":"a","Test":"TestWaitsForItsTurn"}
{"Action":"pause","Package":"a","Test":"TestWaitsForItsTurn"}
{"Action":"run","Package":"a","Test":"TestGood"}
{"Action":"cont","Package":"a","Test":"TestHangs"}
{"Action":"output","Package":"a","Test":"TestGood","Output":"--- PASS: TestGood (0.00s)\n"}
{"Action":"output","Package":"a","Test":"TestGood","Output":"SIGQUIT: quit\n"}
{"Action":"pass","Package":"a","Test":"TestGood"}
{"Action":"output","Package":"a","Output":"FAIL\ta\t9s\n"}
{"Action":"fail","Package":"a"}
`
	var out strings.Builder
	if err := newReport(&out).read(strings.NewReader(killed)); err != nil {
		t.Fatal(err)
	}
	if want := "--- FAIL: TestHangs (did not end)\nSIGQUIT: quit\nFAIL\ta\t9s\n"; out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", out.String(), want)
	}
}
