package node

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestCPULimit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, groups string
		files        map[string]string // below /sys/fs/cgroup
		want         int
	}{
		{"no files", "", nil, math.MaxInt},
		{"v2 without a limit", "0::/\n", map[string]string{"cpu.max": "max 100000\n"}, math.MaxInt},
		{"v2 with a fraction", "0::/\n", map[string]string{"cpu.max": "150000 100000\n"}, 1},
		{"v2 with a limit on the parent", "0::/a/b\n", map[string]string{"a/cpu.max": "100000 50000\n", "a/b/cpu.max": "800000 100000\n"}, 2},
		{"v1 without a limit", "1:cpu:/\n", map[string]string{"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}, math.MaxInt},
		{"v1 in a container", "3:cpuset:/\n2:cpu,cpuacct:/docker/1\n", map[string]string{"cpu/cpu.cfs_quota_us": "50000\n", "cpu/cpu.cfs_period_us": "100000\n"}, 0},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for name, text := range c.files {
			root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := cpuLimit(root); got != c.want {
			t.Errorf("%s: cpuLimit = %d, want %d", c.name, got, c.want)
		}
	}
}
