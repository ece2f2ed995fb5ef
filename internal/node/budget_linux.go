package node

import (
	"math"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// machineMemory returns the memory available to the process, in bytes: the machine's RAM, or the
// cgroup limit if that is lower.
func machineMemory() int64 {
	available := int64(math.MaxInt64)
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) == nil {
		available = int64(info.Totalram) * int64(info.Unit)
	}
	groups, _ := os.ReadFile("/proc/self/cgroup")
	return min(available, cgroupMemoryLimit("/sys/fs/cgroup", string(groups)))
}

// cgroupMemoryLimit returns the lowest memory limit of the cgroups listed in text and of their
// ancestors. The text has the format of /proc/self/cgroup, and root is the cgroup mount point. Both
// cgroup v1 and v2 are supported.
func cgroupMemoryLimit(root, text string) int64 {
	lowest := int64(math.MaxInt64)
	for line := range strings.SplitSeq(text, "\n") {
		_, rest, _ := strings.Cut(line, ":")
		controllers, group, found := strings.Cut(rest, ":")
		switch {
		case !found:
		case controllers == "":
			lowest = min(lowest, lowestLimit(root, group, "memory.max"))
		case strings.Contains(","+controllers+",", ",memory,"):
			lowest = min(lowest, lowestLimit(path.Join(root, "memory"), group, "memory.limit_in_bytes"))
		}
	}
	return lowest
}

// lowestLimit reads the file with the given name in the directory of the cgroup and in each of its
// ancestors, and returns the lowest limit found. Inside a container, the cgroup's path may be a
// path on the host that does not exist there; the limit in the root directory then applies.
func lowestLimit(root, group, name string) int64 {
	lowest := int64(math.MaxInt64)
	for group = path.Clean("/" + group); ; group = path.Dir(group) {
		text, _ := os.ReadFile(path.Join(root, group, name))
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
			lowest = min(lowest, n)
		}
		if group == "/" {
			return lowest
		}
	}
}
