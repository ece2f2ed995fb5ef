package node

import (
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// machineMemory returns the memory available to the process, in bytes: the machine's RAM, or the
// limit of its container or service if that is lower.
func machineMemory() int64 {
	available := int64(math.MaxInt64)
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) == nil {
		available = int64(info.Totalram) * int64(info.Unit)
	}
	return min(available, memoryLimit(os.DirFS("/")))
}

// memoryLimit returns the lowest memory limit that the files of Linux show, in bytes, or
// math.MaxInt64 if they show none. Both cgroup v1 and v2 are supported.
func memoryLimit(root fs.FS) int64 {
	// A container of LXC, as in Proxmox, may see its limit only in this file.
	lowest := int64(math.MaxInt64)
	if kibibytes := readLimit(root, "proc/meminfo", "MemTotal:"); kibibytes < lowest>>10 {
		lowest = kibibytes << 10
	}

	v2, v1 := findCgroups(root, "memory")
	// Above memory.high, the kernel does not kill the process, but nearly stops it.
	for _, dir := range v2 {
		lowest = min(lowest, readLimit(root, dir+"/memory.max", ""), readLimit(root, dir+"/memory.high", ""))
	}
	// The statistics also know the limits of ancestors that a container cannot see, such as its
	// task in Amazon ECS. They are slow to compute, so only the first file is read.
	inherited := int64(math.MaxInt64)
	for _, dir := range v1 {
		if inherited == math.MaxInt64 {
			inherited = readLimit(root, dir+"/memory.stat", "hierarchical_memory_limit ")
		}
		lowest = min(lowest, inherited, readLimit(root, dir+"/memory.limit_in_bytes", ""))
	}
	return lowest
}

// findCgroups returns the directories of the process's cgroups and their ancestors: those of cgroup
// v2, and those of the given controller of cgroup v1.
func findCgroups(root fs.FS, controller string) (v2, v1 []string) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.SplitSeq(string(groups), "\n") {
		_, rest, _ := strings.Cut(line, ":")
		controllers, group, found := strings.Cut(rest, ":")
		switch {
		case !found:
		case controllers == "":
			v2 = append(v2, cgroupDirs("sys/fs/cgroup", group)...)
		case strings.Contains(","+controllers+",", ","+controller+","):
			v1 = append(v1, cgroupDirs("sys/fs/cgroup/"+controller, group)...)
		}
	}
	return v2, v1
}

// cgroupDirs returns the directories of a cgroup and of its ancestors below their mount point.
// Inside a container, the cgroup's path may be a path on the host that does not exist there; the
// limit in the mount point itself then applies.
func cgroupDirs(mount, group string) (dirs []string) {
	for group = path.Clean("/" + group); group != "/"; group = path.Dir(group) {
		dirs = append(dirs, mount+group)
	}
	return append(dirs, mount)
}

// readLimit returns the positive number that follows prefix at the start of a line of the file, or
// math.MaxInt64 if there is none.
func readLimit(root fs.FS, file, prefix string) int64 {
	text, _ := fs.ReadFile(root, file)
	for line := range strings.Lines(string(text)) {
		rest, found := strings.CutPrefix(line, prefix)
		number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		if n, err := strconv.ParseInt(number, 10, 64); found && err == nil && n > 0 {
			return n
		}
	}
	return math.MaxInt64
}
