package link_test

import (
	"syscall"
	"testing"
)

// reportCPU starts to measure the CPU time of the process. The returned function divides that time
// by the number of operations n, and reports the result as a metric of the benchmark.
func reportCPU(b *testing.B) (end func(n int)) {
	before := cpuTime(b)
	return func(n int) { b.ReportMetric(float64(cpuTime(b)-before)/float64(n), "cpu-ns/op") }
}

func cpuTime(b *testing.B) int64 {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		b.Fatal(err)
	}
	return r.Utime.Nano() + r.Stime.Nano()
}
