package main

import (
	"errors"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// fakeComparison is a fake gopush-bench whose two subjects wait for each other at a named pipe, so
// that it ends only if they run at the same time. The release needs 10 µs for everything.
const fakeComparison = `#!/bin/sh
case "$*" in
*"--subject other --other old"*)
	read -r line <pipe
	echo '{"runs":[{"cpu_us_per_delivery":10,"cpu_us_per_push":10,"cpu_us_per_connection":10}]}'
	exit ;;
esac
echo >pipe
case "$*" in
*broadcast*) echo '{"runs":[{"cpu_us_per_delivery":11}]}' ;;
*connect*) echo '{"runs":[{"cpu_us_per_connection":12}]}' ;;
*keys*) echo '{"runs":[{"cpu_us_per_push":5}],"tally":{"received":20,"lost":1}}'; exit 1 ;;
*--pipelined*) echo "it ended" >&2; exit 1 ;;
*) echo '{"runs":[{}]}' ;;
esac
`

func TestCompareWithRelease(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ load, row, fault string }{
		{"broadcast", `11.0 +10.0 +1.10 +ok`, ""},
		{"connect", `12.0 +10.0 +1.20 +FAILED`, "connect: 1.20 times the CPU time of the release"},
		{"keys-redis", `0.50 +FAILED`, "keys-redis: gopush (2 lost"},
		{"unicast-pipelined", `– +10.0 +– +FAILED`, "2 of 2 runs failed: it ended"},
		{"unicast-http", `FAILED`, "no CPU time"},
		{"nothing", `^$`, "no load"},
	} {
		t.Run(tt.load, func(t *testing.T) {
			root := newRepository(t)
			writeFile(t, filepath.Join(root, "bin", "gopush-bench"), fakeComparison)
			if err := unix.Mkfifo(filepath.Join(root, "pipe"), 0o600); err != nil {
				t.Fatal(err)
			}
			var table strings.Builder
			r := runner{root: root, rounds: 2, out: io.Discard}
			err := r.compareWithRelease(t.Context(), "old", func(id string) bool { return id == tt.load }, &table)
			if (err == nil) != (tt.fault == "") || err != nil && !strings.Contains(err.Error(), tt.fault) {
				t.Errorf("the comparison returned %v, want %q", err, tt.fault)
			}
			if !regexp.MustCompile(tt.row).MatchString(table.String()) {
				t.Errorf("the table does not match %q:\n%s", tt.row, &table)
			}
		})
	}
}

func TestOneSlowRoundIsNoRegression(t *testing.T) {
	t.Parallel()
	if err := checkRelease(&workloadResult{}, []float64{1, 2, 1.1}); err != nil {
		t.Errorf("checkRelease returned %v, want nil", err)
	}
}

func TestReleaseRefusesBadFlags(t *testing.T) {
	for flag, want := range map[string]string{
		"-runs=-1":     "want at least 0",
		"-only=nosuch": "the loads are broadcast, unicast-http",
	} {
		err := run(t.Context(), []string{"-root", t.TempDir(), flag, "release", "old"})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one that contains %q", flag, err, want)
		}
	}
}

func TestFailuresOfBothBinariesAreReported(t *testing.T) {
	t.Parallel()
	o := &workloadResult{Series: []series{{Subject: "gopush"}, {Subject: "release"}}}
	o.seriesOf("gopush").add(nil, errors.New("it hung"))
	o.seriesOf("release").add(nil, errors.New("it did not start"))
	err := checkRelease(o, nil)
	if err == nil || !strings.Contains(err.Error(), "it hung") || !strings.Contains(err.Error(), "it did not start") {
		t.Errorf("checkRelease returned %v, want both failures", err)
	}
}
