package node

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime"
)

// usableProcessors returns how many processors the process may keep busy. That can be fewer than
// GOMAXPROCS, which Go sets to the CPU limit rounded up, and to at least 2. A process that exceeds
// the limit is stopped for tens of milliseconds at a time.
func usableProcessors() int { return min(runtime.GOMAXPROCS(0), cpuLimit(os.DirFS("/"))) }

// cpuLimit returns the lowest CPU limit of the process's cgroups, in whole processors and rounded
// down, or math.MaxInt if there is none. Both cgroup v1 and v2 are supported.
func cpuLimit(root fs.FS) int {
	lowest := math.MaxInt
	// Together, the files hold a quota and its period. Without a limit, the quota is "max" or -1.
	read := func(files ...string) {
		var text []byte
		for _, file := range files {
			content, _ := fs.ReadFile(root, file)
			text = append(text, content...)
		}
		var quota, period int
		if _, err := fmt.Sscan(string(text), &quota, &period); err == nil && quota > 0 && period > 0 {
			lowest = min(lowest, quota/period)
		}
	}

	v2, v1 := findCgroups(root, "cpu")
	for _, dir := range v2 {
		read(dir + "/cpu.max")
	}
	for _, dir := range v1 {
		read(dir+"/cpu.cfs_quota_us", dir+"/cpu.cfs_period_us")
	}
	return lowest
}
